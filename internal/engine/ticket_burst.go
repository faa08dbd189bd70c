package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/burst"
)

// This file takes the place of a start among those of its sender to the queue of its run: see package burst.

// mayDebounce reports whether the runs of a kind can meet a debounce. An operator can add one at any time.
func (k *kind) mayDebounce() bool { return k.isQueued() || k.isForeign() }

// addBurstPlace gives the next message of a record its place, if it is a start that a debounce could replace.
// A delayed start counts from its time, and an object starts only exclusive invocations.
func (p *Partition) addBurstPlace(r *msg.Record, m *msg.Message) {
	mayStart := m.Handler == msg.HandlerRun || m.Handler == msg.HandlerRequest
	if !mayStart || m.NotBefore > p.now || m.Sender.Kind == objectKind {
		return
	}

	// Only the other application knows whether its workflow has a queue, and only the remote outbox whether a request is a start.
	k := p.kinds[m.Target.Kind]
	if k.isRemoteChild() || (m.Handler == msg.HandlerRun && k.mayDebounce()) {
		place := burst.Place(m.Sender, p.now, p.index+1, len(r.Outbox))
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Queue.Place = place })
	}
}

// keptMarks returns the marks of a start that its run stores.
func (k *kind) keptMarks(start *msg.Message) msg.Marks {
	switch {
	case start.Marks.IsZero():
	case k.isRemoteChild():
		return msg.MarksOf(msg.RareMarks{
			Start: msg.StartMarks{OldAfter: start.Marks.Start().OldAfter, OldBefore: start.Marks.Start().OldBefore},
			Queue: msg.QueueMarks{Place: start.Marks.Queue().Place}, Remote: start.Marks.Remote(),
		})
	case k.mayDebounce():
		return onlyPlace(start.Marks)
	}
	return msg.Marks{}
}

// askMarks returns the marks of the message that asks for a ticket.
func (i *instance) askMarks(note *msg.Note) msg.Marks {
	if note.Activity != "" || note.Again || note.Unique {
		return msg.Marks{}
	}
	start, _ := i.firstDelivery()
	return onlyPlace(start.Marks)
}

func onlyPlace(marks msg.Marks) msg.Marks {
	return msg.MarksOf(msg.RareMarks{Queue: msg.QueueMarks{Place: marks.Queue().Place}})
}

// withoutQueueMarks returns a start without its place and its policy, which only its queue needs.
func withoutQueueMarks(start msg.Delivery) msg.Delivery {
	start.OnConflict = msg.ConflictAttach
	start.Marks.Update(func(marks *msg.RareMarks) { marks.Queue.Place = "" })
	return start
}

// dropQueueMarks removes those from a run that leaves its queue, so that no later pass or restart has them.
func dropQueueMarks(w *msg.Workflow) {
	if len(w.Begin) > 0 && (!w.Begin[0].Marks.IsZero() || w.Begin[0].OnConflict != msg.ConflictAttach) {
		w.Begin = slices.Clone(w.Begin)
		w.Begin[0] = withoutQueueMarks(w.Begin[0])
	}
}
