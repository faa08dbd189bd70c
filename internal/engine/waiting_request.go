package engine

import (
	"bytes"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lists and ends the requests that a run has got, and that its code has not received
// (docs/design/starts-and-signals.md#ending-a-request-that-waits). Such an item keeps the id and the time that it had in the inbox,
// which are those of its pending answer.

// unreceived returns the answer to such a request, or nil for any other id.
func (x items) unreceived(id msg.InvocationID) *answers.Entry {
	if !x.i.runsFunction() || !x.i.storesRequest(id) || x.i.storesReceipt(id) {
		return nil
	}
	return x.p.answers.Invocation(id)
}

// requests yields their items. Each is in the journal, in the header or among the carried signals.
func (x items) requests(yield func(msg.ItemID, msg.Time, *msg.Item)) {
	if !slices.ContainsFunc(x.i.storedRequests(), func(id msg.InvocationID) bool { return x.unreceived(id) != nil }) {
		return
	}

	list := func(deliveries []msg.Delivery) {
		for _, d := range deliveries {
			if a := x.unreceived(d.By.RequestID()); a != nil {
				wait := msg.Pending{Obstacle: msg.ObstacleDeferred, Reason: "the code of its run has not received it"}
				yield(msg.ItemID{Run: a.Index}, a.Time, &msg.Item{Kind: msg.MessageSignal, Handler: d.Name, Input: d.Payload, Pending: wait})
			}
		}
	}

	var entry msg.Entry
	for _, item := range x.i.journal() {
		_ = entry.DecodeShared(item) // an entry of a newer version parks the run
		list(entry.Deliveries)
	}
	list(x.i.workflow().Begin)
	x.i.eachCarried(func(_ string, deliveries []msg.Delivery) { list(deliveries) })
}

// withShownInputs returns a journal's entry without the large values, which no list of items shows.
func withShownInputs(item []byte) []byte {
	var entry msg.Entry
	if len(item) <= scan.InputBytesShown || entry.DecodeShared(item) != nil {
		return item
	}
	for n := range entry.Deliveries {
		if d := &entry.Deliveries[n]; len(d.Payload.Body) > scan.InputBytesShown {
			d.Payload = msg.Payload{}
		}
	}
	entry.Steps = nil
	return msg.AppendEntry(nil, &entry)
}

func (i *instance) eachCarried(visit func(key string, deliveries []msg.Delivery)) {
	if !i.carries() {
		return
	}
	i.fieldNamed(msg.CarriedField).Entries.Scan(func(key string, value []byte) bool {
		entry, _ := msg.DecodeEntry(value) // written by carrySignals
		visit(key, entry.Deliveries)
		return true
	})
}

// endRequest answers the request of an item as unhandled, and removes its delivery, so that no code receives it.
func (x items) endRequest(item msg.ItemID) *msg.Error {
	p, i := x.p, x.i
	open := i.storedRequests()
	at := slices.IndexFunc(open, func(id msg.InvocationID) bool {
		a := x.unreceived(id)
		return a != nil && a.Index == item.Run
	})
	switch {
	case at < 0:
		return noItemError(i.ref, item)
	case i.live != nil && i.live.running != nil, i.workflow().Continues():
		return msg.Errorf(msg.CodeConflict, "%s is in a turn, which may receive request %s: try again if it stays", i.ref, item)
	}

	id := open[at]
	refusal := msg.UnhandledError(i.ref)
	refusal.Message = "an operator has ended the request before " + i.ref.String() + " received it"

	r := p.recordOf(i)
	p.answers.Complete(r, answerOf(id, msg.Payload{}, refusal))
	i.withdrawRequest(r, string(id[:]))
	p.commit(r)
	replyAnswered(p, r.Answers, r.Index)
	return nil
}

// isRequest returns a test for the delivery of the request with a key of msg.RequestsField.
func isRequest(key string) func(msg.Delivery) bool {
	return func(d msg.Delivery) bool {
		id := d.By.RequestID()
		return string(id[:]) == key
	}
}

// withdrawRequest writes into a record that the run has never got a request.
func (i *instance) withdrawRequest(r *msg.Record, key string) {
	r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.RequestsField, Key: key})
	if w := *i.workflow(); slices.ContainsFunc(w.Begin, isRequest(key)) {
		w.Begin = slices.DeleteFunc(slices.Clone(w.Begin), isRequest(key))
		r.Workflow = &w
		return
	}
	removal := msg.Change{Kind: msg.ChangeRemove, Field: msg.JournalField, Key: key}
	i.eachCarried(func(place string, deliveries []msg.Delivery) {
		if slices.ContainsFunc(deliveries, isRequest(key)) {
			removal.Field, removal.Key = msg.CarriedField, place
		}
	})
	r.Changes = append(r.Changes, removal)
}

// removeRequest applies a msg.ChangeRemove of the journal, whose key is a request. It also appends an entry in which the
// run only continues to wait. The new length tells each program that the run in its memory is stale.
func (f folding) removeRequest(key string) {
	journal := f.i.journal()
	if len(journal) == 0 {
		return
	}

	for n, item := range journal {
		if !bytes.Contains(item, []byte(key)) {
			continue
		}
		var entry msg.Entry
		_ = entry.DecodeShared(item) // the run has executed it
		entry.Deliveries = slices.DeleteFunc(entry.Deliveries, isRequest(key))
		row := f.i.listField(msg.JournalField).SetItem(n, msg.AppendEntry(nil, &entry))
		if row != "" && len(item) > f.p.cache.RowBytes {
			f.i.clearRows(row) // the store frees a large range early, but no overwritten row
		}
	}

	var waits msg.Entry
	_ = waits.DecodeShared(journal[len(journal)-1])
	waits.Deliveries = nil
	waits.Steps = nil
	waits.Draws = nil
	f.i.listField(msg.JournalField).Append(msg.AppendEntry(nil, &waits))
}
