package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// lateFactor times Config.Delay is the longest way of a reordered or repeated message. By
// default it is longer than an election.
const lateFactor = 100

// ErrChangedMessage reports that the sender or a receiver has written to the memory of a message.
var ErrChangedMessage = errors.New("the message has changed after it was sent: copy its slices, maps and pointers")

// cut reports whether it loses the messages from one node to another.
type cut func(from, to replica.ID) bool

func (w *World[In, Out]) cut(c cut) (heal func()) {
	w.cuts = append(w.cuts, &c)
	return func() { w.cuts = slices.DeleteFunc(w.cuts, func(other *cut) bool { return other == &c }) }
}

// send decides the fate of a message.
func (w *World[In, Out]) send(from *node, m replica.Message) {
	if m.To == 0 || int(m.To) > len(w.nodes) {
		w.trace(Event{Kind: Noted, Node: from.id, Text: "sends to " + m.To.String() + ", which does not exist"})
		return
	}
	for len(from.sent) <= int(m.To) {
		from.sent = append(from.sent, 0)
	}
	from.sent[m.To]++
	number := from.sent[m.To]
	r := newRandom(w.config.Seed, forMessages, uint64(from.id)<<52^uint64(m.To)<<40^uint64(number))
	suffers := func(kind FaultKind, share float64) bool {
		return r.share() < share && w.now < w.config.Storm && w.allow(Fault{Kind: kind, Node: from.id, To: m.To, Number: number})
	}
	delay, fragile := r.around(w.config.Delay), r.below(2) == 0
	late := max(delay, min(r.around(lateFactor*w.config.Delay)>>r.below(6), w.config.Storm-w.now))
	lost := suffers(Loss, w.config.Faults.Loss) || w.Drop != nil && w.Drop(from.id, m)
	if suffers(Repetition, w.config.Faults.Repetition) {
		w.carry(from, m, late, lost, false)
	}
	if suffers(Reordering, w.config.Faults.Reordering) {
		delay = late
	}
	w.carry(from, m, delay, lost, fragile)
}

// carry lets a message arrive. A fragile one is lost if its sender crashes before that.
func (w *World[In, Out]) carry(from *node, m replica.Message, delay time.Duration, lost, fragile bool) {
	sent, crashes := w.now, from.crashes
	w.After(delay, w.guard(from.id, m, func() {
		in := replica.Input{Kind: replica.Receive, From: from.id, Cause: m.Cause, Path: m.Path, Value: m.Value}
		var why string
		switch {
		case lost:
			why = "on its way"
		case fragile && from.crashes != crashes:
			why = "with its sender"
		case slices.ContainsFunc(w.cuts, func(c *cut) bool { return (*c)(from.id, m.To) }):
			why = "in a cut"
		default:
			w.step(w.nodes[m.To-1], in, sent)
			return
		}
		w.trace(Event{Kind: Lost, Node: m.To, Input: in, Sent: sent, Text: why})
	}))
}

// guard makes each 64th seed check that a message is unchanged before and after its arrival.
// Simulated nodes share its memory, which live nodes do not.
func (w *World[In, Out]) guard(from replica.ID, m replica.Message, arrive func()) func() {
	if w.config.Seed%repeatEvery != 0 {
		return arrive
	}
	sent, _ := codec.Encode(m.Value) // check reports the error
	check := func() {
		now, err := codec.Encode(m.Value)
		if err == nil && !bytes.Equal(now, sent) {
			err = ErrChangedMessage
		}
		if err != nil {
			w.Fail(fmt.Errorf("%v %v: %w", m.To, replica.Input{Kind: replica.Receive, From: from, Path: m.Path, Value: m.Value}, err))
		}
	}
	return func() {
		check()
		arrive()
		check()
	}
}
