package engine

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/watch"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps and shows the progress of runs, which is a part of their headers. See docs/design/workflows.md#progress.

// progressAfter returns the progress of a run after a turn: the one in the header, unless the turn has another.
func progressAfter(w *msg.Workflow, o *msg.Outcome) *msg.Payload {
	known, set := w.Progress, o.Progress
	if set == nil || (known != nil && known.ContentType == set.ContentType && bytes.Equal(known.Body, set.Body)) {
		return known
	}
	return set
}

// attributesAfter returns the attributes of a run after a turn. Those of the run before a tail call to itself stay until they are set.
func attributesAfter(w *msg.Workflow, o *msg.Outcome) []msg.Header {
	if len(o.Attributes) == 0 || slices.Equal(o.Attributes, w.Attributes) {
		return w.Attributes
	}
	all := slices.Concat(o.Attributes, w.Attributes)
	slices.SortStableFunc(all, func(a, b msg.Header) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b msg.Header) bool { return a.Name == b.Name })
}

// progressOf returns the status and the progress of a run, and nothing else of it. The version is
// their hash: it is never 0, and has 53 bits because JavaScript rounds larger numbers.
func progressOf(i *instance) msg.Reply {
	if i == nil || i.workflow() == nil {
		return msg.Reply{}
	}
	w, value := i.workflow(), msg.Payload{}
	if w.Progress != nil {
		value = *w.Progress
	}
	hash := msg.FingerprintOf([]byte(w.ShownStatus()), []byte(value.ContentType), value.Body)
	return msg.Reply{Found: true, Version: msg.Index(binary.BigEndian.Uint64(hash[:])>>11 | 1),
		Workflow: &msg.Workflow{Status: w.Status, Due: w.Due, Progress: w.Progress}}
}

// progress replies with the progress of a run. A request that waits gets the reply when the version is
// not the one that it has seen, or the run has ended.
func (q request) progress() {
	i := q.p.findInstance(q.Target)
	reply := progressOf(i)
	if !q.Wait || reply.Version != q.Version || (reply.Found && reply.Workflow.Status.Ended()) {
		q.reply(q.p.replyIndex(i), reply)
	} else if err := q.p.progressWatchers.Add(q.Target, q.Version, watch.Watcher{Waiter: q.waiter}); err != nil {
		q.refuse(err)
	}
}

// replyProgress replies to the watchers of a run whose status or progress a record has changed.
func (p *Partition) replyProgress(r *msg.Record) {
	reply := progressOf(p.findInstance(r.Instance))
	for _, w := range p.progressWatchers.Take(r.Instance, reply.Version) {
		p.out.reply(w.Waiter, r.Index, reply)
	}
}
