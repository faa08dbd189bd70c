package pools

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

const (
	// takenPause collects the tokens of durable outcomes for one frame.
	takenPause = 20 * time.Millisecond
	// keptMax bounds the outcomes of a log group that a worker keeps while the log does not take them:
	// those of a tenth of a second at full speed.
	keptMax = 10_000
)

// seat is a worker in a log group.
type seat struct {
	group   *Group
	peer    *Peer
	current bool // it has reported on its present connection
	held    map[uint64]*holding
	running int    // of held, those that have not ended
	byLine  []int  // of running, those of each line; -1: the worker lacks the activity
	full    []bool // for each line: the worker has returned an attempt because of its Concurrency
	room    Room
	callers []Caller // as the worker has listed them last
	asked   Room     // as the worker knows it
	taken   []uint64 // for the next Taken

	number    uint64 // Table.order at its creation
	place     *place // nil: its worker has none
	vacancies []*vacancy
	planned   bool // it is in Group.toAsk
}

// holding is an attempt that a worker has.
type holding struct {
	seat    *seat
	token   uint64
	since   msg.Time
	attempt *attempt    // nil: the engine has not asked for it, or it has ended
	early   []*Progress // of a stray: its last heartbeat and its state
	calls   msg.Calls
	ended   bool
	unsent  bool // its task waits for the consent of the engine
	unsafe  bool // its outcome is not durable yet
}

func (g *Group) seatOf(p *Peer) *seat {
	for _, s := range p.seats {
		if s.group == g {
			return s
		}
	}
	return nil
}

func (g *Group) newSeat(p *Peer) *seat {
	s := &seat{group: g, peer: p, held: map[uint64]*holding{}, byLine: make([]int, len(g.lines)), full: make([]bool, len(g.lines))}
	for n := range g.lines {
		if p.serves(g.lines[n].Activity) {
			s.addVacancy(n)
		} else {
			s.byLine[n] = -1
		}
	}

	g.table.order++
	s.number = g.table.order
	g.seats = append(g.seats, s)
	g.slotsMax = max(g.slotsMax, int(p.Hello.Slots))
	p.seats = append(p.seats, s)
	s.joinPlace()
	return s
}

// leavePeer lets the worker forget the seat.
func (s *seat) leavePeer() {
	s.peer.seats = slices.DeleteFunc(s.peer.seats, func(other *seat) bool { return other == s })
}

// setRoom notes the room that the worker has given.
func (s *seat) setRoom(room Room) {
	if s.room.Shared {
		s.group.sharing--
	}
	if room.Shared {
		s.group.sharing++
	}
	s.room = room
	s.noteChange()
}

// report accepts the list of all attempts of the group that a worker has. Their Progress follows.
func (g *Group) report(p *Peer, live []remote.Attempt) {
	s := g.seatOf(p)
	if s == nil {
		s = g.newSeat(p)
	}
	s.current = true
	s.setRoom(Room{})

	missing := maps.Clone(s.held)

	// The news that a call has ended may have been lost with the last connection.
	for _, token := range slices.Sorted(maps.Keys(s.held)) {
		s.held[token].calls = nil
	}

	for _, l := range live {
		delete(missing, l.Token)
		switch h := s.held[l.Token]; {
		case h == nil:
			s.hold(l.Token).match()
		case g.strays[l.Token] != h && (h.attempt == nil || h.attempt.silent || h.attempt.recalled):
			// No outcome is wanted. A stray is spared, because the engine may still ask for it.
			h.cancel()
		}
	}

	// A worker keeps an attempt until Taken, so one that the report lacks has not begun there.
	for _, token := range slices.Sorted(maps.Keys(missing)) {
		missing[token].returned(false)
	}

	g.checkComplete()
}

// forget ends the attempts of a worker that was given up. Those of a worker that was asked to stop run again.
func (g *Group) forget(p *Peer) {
	if s := g.seatOf(p); s != nil {
		g.seats = slices.DeleteFunc(g.seats, func(other *seat) bool { return other == s })
		s.leavePeer()
		s.leavePlace()
		for _, token := range slices.Sorted(maps.Keys(s.held)) {
			h := s.held[token]
			switch a := h.drop(); {
			case a == nil:
			case h.unsent:
				a.again(false, 0)
			case p.draining:
				// An orderly stop fails no attempt, and counts towards no quarantine.
				a.again(true, 0)
			default:
				a.lose(p.Hello.Session)
			}
		}
	}

	g.checkComplete()
	g.dispatch()
}

func (s *seat) send(f Frame) {
	if s.current {
		s.peer.send(f)
	}
}

// roomFor returns how many more attempts of a line the worker could run, if it had the slots.
func (s *seat) roomFor(index int) int {
	switch limit := s.group.lines[index].Concurrency; {
	case s.byLine[index] < 0, s.full[index]:
		return 0
	case limit > 0:
		return max(limit-s.byLine[index], 0)
	}
	return int(s.peer.Hello.Slots)
}

// planAsk lets the next dispatch call ask.
func (s *seat) planAsk() {
	if s.room.Shared && !s.planned {
		s.planned = true
		s.group.toAsk = append(s.group.toAsk, s)
	}
}

// ask tells a worker whose slots are shared how many of them the group wants.
func (s *seat) ask() {
	if !s.room.Shared {
		return
	}

	wanted := s.running
	for n := range s.group.lines {
		l := &s.group.lines[n]
		wanted += min(l.waiting.Len()+s.ownWaiting(l), s.roomFor(n))
	}

	// The log is not taking the outcomes. More attempts would only add to those that the worker keeps.
	if len(s.held)-s.running >= keptMax {
		wanted = s.running
	}

	if room := (Room{Group: s.group.Group, Slots: min(uint32(wanted), s.peer.Hello.Slots), Ranks: s.ranks()}); !room.equals(&s.asked) {
		s.asked = room
		s.send(new(room))
	}
}

// assign sends an attempt to the worker.
func (s *seat) assign(a *attempt) {
	// The worker still has a dismissed holding with this token. The end of that holding brings the attempt back.
	if h := s.held[a.token]; h != nil {
		h.adopt(a)
		return
	}

	t := a.task()
	if size := len(t.Task.Input.Body) + len(t.Task.Detail.Body); size > frameBytesMax {
		a.fail(msg.TooLarge("the input of activity "+a.line.Name+" with its heartbeat", size, frameBytesMax), false)
		return
	}

	s.peer.assigned = s.group.table.order
	s.hold(a.token).adopt(a)

	// A task that runs at most once is sent only after the engine has consented.
	if a.run.Task.Once != 0 {
		a.at.askToBegin()
		return
	}
	s.send(t)
}

func (s *seat) hold(token uint64) *holding {
	h := &holding{seat: s, token: token, since: s.group.table.now}
	s.held[token] = h
	s.running++
	s.peer.addLoad(1)
	s.noteChange()
	return h
}

// match finds the attempt for a token that a worker has reported.
func (h *holding) match() {
	g := h.seat.group
	switch a := g.byToken[h.token]; {
	case a != nil && a.stage != stageHeld:
		h.adopt(a)
	case a == nil && !g.complete && g.strays[h.token] == nil:
		// The group is still adopting the attempts of an earlier owner, so the engine may yet ask for this one.
		g.strays[h.token] = h
	default:
		h.dismiss()
	}
}

// askIfNeeded dismisses an ended stray unless the engine may still ask for it. The last owner may have stored its
// outcome and gone before Taken, and a worker cannot stop while it keeps one.
func (h *holding) askIfNeeded(attempt msg.Party) {
	g := h.seat.group
	task := attempt.TaskID()
	partition, known := g.Place(task.Target)
	if !known {
		return
	}
	waiter := g.Waiter(func(reply msg.Reply) {
		if reply.Err == nil && !reply.Found && g.strays[h.token] == h {
			h.dismiss()
		}
	})
	g.Heartbeat(partition, &msg.TaskOutcome{Target: task.Target, Name: task.Name, Attempt: attempt.Attempt, Waiter: waiter})
}

// adopt joins the holding and its attempt.
func (h *holding) adopt(a *attempt) {
	a.move(stageHeld)
	a.at, h.attempt = h, a
	h.countLine(1)
	if a.silent || a.recalled {
		h.cancel()
	}

	// Catch up on the news that arrived while the holding was a stray.
	early := h.early
	h.early = nil
	for _, p := range early {
		h.progress(p)
	}
}

func (h *holding) countLine(by int) {
	if h.attempt != nil && !h.ended {
		if count := &h.seat.byLine[h.attempt.index]; *count >= 0 {
			*count += by
		}
		if by < 0 {
			h.seat.full[h.attempt.index] = false
		}
		h.seat.noteChange()
	}
}

// dismiss ends a holding that has no attempt.
func (h *holding) dismiss() {
	h.early = nil
	if h.ended {
		h.take()
	} else {
		h.cancel()
	}
}

func (h *holding) cancel() {
	if !h.ended {
		h.seat.send(&Cancel{Token: h.token, Requested: h.attempt != nil && h.attempt.givenUp})
	}
}

// end gives the slot of the holding to others.
func (h *holding) end() {
	h.countLine(-1)
	if !h.ended {
		h.ended = true
		h.seat.running--
		h.seat.peer.addLoad(-1)
		h.seat.noteChange()
	}
}

// drop forgets the holding, and returns its attempt or nil.
func (h *holding) drop() (a *attempt) {
	h.end()
	delete(h.seat.held, h.token)
	h.seat.noteChange()
	if g := h.seat.group; g.strays[h.token] == h {
		delete(g.strays, h.token)
	}
	a, h.attempt = h.attempt, nil
	return a
}

// take lets the worker forget the holding at once, so that its token may be assigned again.
func (h *holding) take() {
	h.drop()
	h.seat.send(&remote.Taken{Tokens: []uint64{h.token}})
}

func (s *seat) setFull(index int, full bool) {
	s.full[index] = full
	s.noteChange()
}

// returned handles a task that the worker has not accepted, or never got.
func (h *holding) returned(later bool) {
	switch a := h.drop(); {
	case a == nil:
	case later && a.losses() < suspectLosses:
		// The activity is at its Concurrency on this worker, so the rest of the line would come back, too.
		s, index := h.seat, a.index
		s.setFull(index, true)
		s.group.after(restTime, func() { s.setFull(index, false) })
		a.again(false, 0)
	case later && !a.silent && !a.recalled && !a.last:
		// A worker runs only one suspect at a time, so this one waits aside while its line goes on.
		a.rest()
	default:
		a.again(false, 0)
	}
}

// progress handles news of the worker.
func (h *holding) progress(p *Progress) {
	a, g := h.attempt, h.seat.group
	if p.Ended {
		h.end()
		if a != nil {
			a.line.moved = g.table.now
		}
		if in := h.seat.place; in != nil {
			in.moved = g.table.now
		}
	}

	switch {
	case p.Calling:
		h.noteCalls(p.Calls)
	case p.Returned:
		h.returned(p.Later)
	case g.strays[h.token] == h:
		// Keep the last heartbeat and the last state until an attempt adopts the stray.
		h.early = append(slices.DeleteFunc(h.early, func(old *Progress) bool { return old.Beat == p.Beat }), p)
		if p.Ended && p.Of != nil {
			h.askIfNeeded(*p.Of)
		}
	case a == nil:
		// The worker must keep an outcome until it is durable, because the next owner would need it.
		if h.ended && !h.unsafe {
			h.take()
		}
	case p.Beat:
		if !a.silent && !samePayload(p.Value, a.detail) {
			o := a.outcome()
			a.detail, o.Output = p.Value, p.Value
			g.Heartbeat(a.run.Partition, o)
		}
	case p.Answered && !a.silent:
		h.answered(p)
	case p.Ended:
		// The function has returned, but there is no outcome to pass on.
		h.attempt = nil
		if !h.unsafe {
			h.take()
		}
		a.again(p.Began, p.Ago)
	case p.Began && !a.told:
		a.told = true
		a.tell(a.use(false, true, p.Ago))
	}
}

// answered passes on the outcome of the attempt.
func (h *holding) answered(p *Progress) {
	a, g := h.attempt, h.seat.group
	o := a.outcome()
	o.Output = p.Value
	o.Err = p.Err
	o.Retryable = p.Retryable
	o.Pause = p.Pause
	o.Uncertain = p.Uncertain
	o.Stored = p.Stored
	o.Streams = p.Streams

	// An earlier execution may have had an effect, regardless of this error.
	if a.lost {
		o.Err = o.Err.WithImpact(msg.ImpactPossible)
	}

	h.unsafe = true
	o.Waiter = g.Waiter(h.durable)
	a.silence()
	if p.Ended {
		h.attempt = nil
		o.Use = a.use(true, p.Began, p.Ago)
		a.remove()
	}

	g.Done(a.run.Partition, o)
}

// durable notes that the log has the outcome. No attempt gets this token again.
func (h *holding) durable(msg.Reply) {
	s, g := h.seat, h.seat.group
	h.unsafe = false
	if g.closed || !h.ended || s.held[h.token] != h {
		return
	}

	h.drop()
	if !s.current {
		return // the next report has the token
	}

	if len(s.taken) == 0 {
		g.after(takenPause, s.sendTaken)
	}
	s.taken = append(s.taken, h.token)
}

func (s *seat) sendTaken() {
	if len(s.taken) > 0 {
		s.send(&remote.Taken{Tokens: s.taken})
		s.taken = nil
	}
}
