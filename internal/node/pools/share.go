package pools

// This file divides the slots of a worker among log groups. While some are free, each group may use
// all of them, which needs no frames. Once a task had to be returned, each group gets a quota, and a slot
// that becomes free goes to the next group that wants one. Otherwise the group whose attempt has just
// ended would always be the first to know, and the others would starve.

// compete notes that a log group has found no free slot.
func (w *Worker) compete(group uint16) {
	if !w.shared {
		w.shared = true
		for n := range w.owners {
			o := &w.owners[n]
			o.wanted, o.quota = o.running, o.running // until its owner answers
		}
		w.owners[group].wanted++
	}
	w.share()
}

// release frees the slot of a job.
func (w *Worker) release(j *Job) {
	o := &w.owners[j.group]
	w.running--
	o.running--
	if left, limited := w.left[j.Task.Task.Activity]; limited {
		w.left[j.Task.Task.Activity] = left + 1
	}
	if w.suspect == j {
		w.suspect = nil
	}
	if w.shared {
		o.quota--
		w.share()
	}
}

// share gives the free slots away, and tells the owners whose room has changed.
func (w *Worker) share() {
	if w.shared {
		w.shared = w.divide() == 0
	}
	for n := range w.owners {
		o, room := &w.owners[n], Room{Group: uint16(n), Slots: uint32(w.config.Slots)}
		switch {
		case w.draining:
			room.Slots, room.Draining, room.Ending = 0, true, w.ending
		case w.shared:
			room.Slots, room.Shared = uint32(o.quota), true
		}
		if room != o.told {
			o.told = room
			w.send(room.Group, &room)
		}
	}
}

// divide sets the quotas, and returns the number of slots that no log group wants.
func (w *Worker) divide() (free int) {
	free = w.config.Slots
	for n := range w.owners {
		o := &w.owners[n]
		o.quota = max(o.running, min(o.quota, o.wanted))
		free -= o.quota
	}
	for at, passed := w.turn, 0; free > 0 && passed < len(w.owners); passed++ {
		at = (at + 1) % len(w.owners)
		if o := &w.owners[at]; o.quota < o.wanted {
			o.quota++
			w.turn, free, passed = at, free-1, -1
		}
	}
	return free
}
