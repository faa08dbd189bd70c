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

	// Only the other application knows whether its workflow has a queue, and only the ferry whether a request is a start.
	k := p.kinds[m.Target.Kind]
	if k.isDeputy() || (m.Handler == msg.HandlerRun && k.mayDebounce()) {
		m.Headers = withHeader(m.Headers, burst.Header, burst.Place(m.Sender, p.now, p.index+1, len(r.Outbox)))
	}
}

// dropUselessPlace removes the place from the start of another application, unless a debounce could read it.
func (p *Partition) dropUselessPlace(m *msg.Message) {
	if !p.kinds[m.Target.Kind].mayDebounce() {
		m.Headers = burst.Without(m.Headers)
	}
}

// keptHeaders returns the headers of a start that its run stores.
func (k *kind) keptHeaders(start *msg.Message) []msg.Header {
	carried := k.Carried.Of(start.Headers)
	if !k.mayDebounce() {
		return carried
	}
	return msg.Inherit(carried, burst.Only(start.Headers))
}

// askHeaders returns the headers of the message that asks for a ticket.
func (i *instance) askHeaders(note *msg.Note) []msg.Header {
	if note.Activity != "" || note.Again || note.Unique {
		return nil
	}
	start, _ := i.firstDelivery()
	return burst.Only(start.Headers)
}

// withoutQueueHeaders returns the headers of a start without its place and its policy, which only its queue needs.
func withoutQueueHeaders(headers []msg.Header) []msg.Header {
	return msg.WithoutPolicy(burst.Without(headers))
}

// dropQueueHeaders removes those from a run that leaves its queue. Its code would take them for carried headers.
func dropQueueHeaders(w *msg.Workflow) {
	if len(w.Begin) > 0 && len(w.Begin[0].Headers) > 0 {
		w.Begin = slices.Clone(w.Begin)
		w.Begin[0].Headers = withoutQueueHeaders(w.Begin[0].Headers)
	}
}
