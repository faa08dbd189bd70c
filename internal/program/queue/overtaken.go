package queue

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/burst"
)

// This file supersedes a start from another application that arrives after a later start of its sender has left the
// debounce. Each such start is retried on its own, so after an outage they arrive further apart than a debounce waits.
//
// A key notes the last place of each sender in key.Latest. A note has no ticket and a Work that no ticket has.

const (
	// notePrefix precedes the work in a note. No name of a workflow has it.
	notePrefix = ":"
	// noteTime is the time for which a note is kept. The retries after an outage take less than a minute.
	noteTime = time.Hour
	// notesMax bounds the notes of a key, in about 2 KiB of its row.
	notesMax = 16
	// aheadMax is the time by which the clock of another application may be ahead before it counts as wrong.
	aheadMax = time.Minute
)

func (l *latest) isNote() bool { return l.ID == "" }

// isOvertaken reports whether the debounce of a key has accepted a later start of the same sender.
func (k *key) isOvertaken(work, place string, now msg.Time) bool {
	isAhead := func(place string) bool { return burst.CrossedAfter(place, now.Add(aheadMax)) }
	return slices.ContainsFunc(k.Latest, func(l latest) bool {
		isLater := (l.Work == work || l.Work == notePrefix+work) && burst.Compare(place, l.Place) < 0

		// The starts of a wrong clock must not supersede those that follow its correction. They keep their order while both are ahead.
		return isLater && (isAhead(place) || !isAhead(l.Place))
	})
}

// notePlace notes the place of a start that the debounce has accepted, if it comes from another application.
// It replaces the note of its sender, even a greater one of a wrong clock.
func (k *key) notePlace(work, place string, now msg.Time) {
	if !burst.HasCrossed(place) {
		return
	}
	note := latest{Work: notePrefix + work, First: now, Place: place}
	k.Latest = slices.DeleteFunc(k.Latest, func(l latest) bool { return l.Work == note.Work && burst.Compare(place, l.Place) != 0 })
	k.Latest = append(k.Latest, note)
}

// forgetPlaces drops the notes that are too old or too many. It returns the time at which the next one expires, or 0.
func (k *key) forgetPlaces(now msg.Time) (next msg.Time) {
	kept := 0
	for n, l := range slices.Backward(k.Latest) {
		if !l.isNote() {
			continue
		}
		expiry := l.First.Add(noteTime)
		if expiry <= now || kept == notesMax {
			k.Latest = slices.Delete(k.Latest, n, n+1)
			continue
		}
		kept++
		next = earlier(next, expiry)
	}
	return next
}
