package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ends the wait of a cancelled parent whose start has only joined a run of another application
// (docs/adr/0238). The other application spares the run, and says so. The ferry then sends a cancellation of its own to the
// deputy, which releases the parent as it does a joiner. The deputy stays open, because other parents may want the result.

// noteStillWaits marks the last delivery of a deputy's group if its input is the stop of a scope.
func (g *group) noteStillWaits(in *input) {
	if in.message.Kind == msg.MessageCancel && g.i.kind.isDeputy() && stillWaits(in.message) {
		g.deliveries[len(g.deliveries)-1].Marks = msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{StillWaits: true}})
	}
}

// isSparedWait reports whether an input is such a cancellation from a ferry, and a caller is the parent that has asked
// for it. After the stop of a scope the parent still wants the result.
func (s starters) isSparedWait(in *input, to msg.ReplyTo) bool {
	i := in.target
	if !i.kind.isDeputy() || in.message.Sender.Kind != i.kind.Remote.FerryKind() {
		return false
	}

	isFinal := func(d msg.Delivery) bool {
		return d.Kind == msg.DeliveryCancel && d.By != nil && d.By.Sender == to.Target && !d.Marks.Call().StillWaits
	}
	return slices.ContainsFunc(i.journal(), func(item []byte) bool {
		entry, _ := msg.DecodeEntry(item) // An unreadable entry has no deliveries.
		return slices.ContainsFunc(entry.Deliveries, isFinal)
	})
}
