package connect

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file sends records to their target, and takes the receipts.

// indexBits is the room for the place of a record in the number of a receipt. The serial of its batch has the rest.
const indexBits = 10

// dispatch sends at most a batch of records. Each becomes open, waits, or is a dead letter.
func (t *turn) dispatch(records []broker.Record) {
	if len(records) == 0 {
		return
	}
	rule := &t.own().rule
	if err := t.checkSending(rule); err != nil {
		t.wait(records, err.Message)
		return
	}
	size := len(records)
	if sort := rule.target().sort; sort == toSignal || sort == toService {
		size = 1 // a signal may wait days for its run, and an invocation may take days. It would keep the bytes of its whole batch open
	}
	for batch := range slices.Chunk(records, size) {
		t.send(rule, batch)
	}
}

func (t *turn) converter(rule *SourceRule) converter {
	return converter{t.program, rule, rule.target(), "/v1/sources/" + t.name()}
}

// send sends records, and keeps them together until the last receipt.
func (t *turn) send(rule *SourceRule, records []broker.Record) {
	var (
		c      = t.converter(rule)
		serial = t.nextSerial()
		open   broker.Batch
		events topic.Batch
	)
	var flags msg.StepNumber
	sort := c.to.sort
	if c.to.sort == toService {
		c.to.callee, c.to.unique = &t.callee, t.name()+" "+numberKey(serial)
		flags = msg.ReceiptAtEnd
		sort = toWorkflow // an invocation is a run, and may be open for days
	}

	for n := range records {
		r := &records[n]
		if r.Null && rule.Tombstones == tombstonesSkip {
			t.Skipped++
			continue
		}

		e, m, err := c.convert(r)
		switch {
		case err != nil:
			t.bury(r, rule.address(), reason(err))
			continue
		case c.to.sort == toTopic:
			events.Events = append(events.Events, e)
		default:
			m.Step = flags | msg.StepNumber(serial<<indexBits|uint64(len(open.Records)))
			t.outcome.Sends = append(t.outcome.Sends, m)
		}
		open.Records = append(open.Records, *r)
	}

	// A topic gets all events in one message, with one receipt.
	if len(events.Events) > 0 {
		t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Kind: msg.MessageSend, Step: msg.StepNumber(serial << indexBits),
			Target: topic.Ref(c.to.name), Handler: topic.HandlerBatch, Payload: payload(&events)})
	}

	if len(open.Records) > 0 {
		t.keep(fieldBatches, numberKey(serial), open.Records)
		t.put(fieldSent, numberKey(serial), codec.Append(nil, &sent{Records: uint64(len(open.Records)), To: sort, Time: t.Now, Address: rule.address()}))
	}
}

// keep stores records, which count as open.
func (t *turn) keep(field, key string, records []broker.Record) {
	encoded := codec.Append(nil, &broker.Batch{Records: records})
	t.put(field, key, encoded)
	t.Open, t.Bytes = t.Open+uint64(len(records)), t.Bytes+uint64(len(encoded))
}

// take sends new records, unless others wait or they have to.
func (t *turn) take(records []broker.Record) {
	if t.waiting > 0 || t.holdsBack() {
		t.wait(records, "")
	} else {
		t.dispatch(records)
	}
}

// holdsBack reports whether records wait for the end of a pause. Those of a broker are on their way by then.
func (t *turn) holdsBack() bool { return t.Paused && t.own().rule.isHook() }

// checkSending returns the reason why records have to wait, or nil. It has no text while the services are not read yet.
func (t *turn) checkSending(rule *SourceRule) *msg.Error {
	if rule.target().sort == toService {
		return t.findCallee(rule)
	}
	return t.program.config.checkTarget(rule)
}

// wait keeps records for a retry. Their keys have the order of their partitions, however often they are refused.
func (t *turn) wait(records []broker.Record, why string) {
	why = msg.Shortened(why, reasonBytesMax)
	if t.Refusal == "" && why != "" {
		t.report("records wait: %s", why)
	}
	for n := range records {
		r := &records[n]
		t.keep(fieldWaiting, fmt.Sprintf("%08x%016x%016x%016x", r.Partition, r.Offset, uint64(r.Time), t.nextSerial()), records[n:n+1])
	}
	t.waiting += len(records)
	t.Refusal = cmp.Or(why, t.Refusal)
}

// handleRetry sends the first records that wait. A queue that has refused one gets one, and then twice as many
// in each round, because each refusal costs several records of the log.
func (t *turn) handleRetry() error {
	rule := &t.own().rule
	t.Retrying = false
	if t.holdsBack() || t.waiting == 0 || (rule.target().sort == toTopic && t.fields.Len(fieldSent) > 0) {
		return nil
	}
	if err := t.checkSending(rule); err != nil {
		t.Refusal = err.Message
		return nil //nolint:nilerr // the source shows it, and tries again
	}

	batch := uint32(t.program.config.Limits.Batch)
	window, bytes := cmp.Or(t.Window, batch), 0
	var all broker.Batch
	t.fields.Entries(fieldWaiting, func(key string, value []byte) bool {
		if len(all.Records) == int(window) || (bytes > 0 && bytes+len(value) > batchBytesMax) {
			return false
		}
		mustDecode(value, &all) // appends
		bytes += len(value)
		t.remove(fieldWaiting, key)
		return true
	})

	t.Open -= uint64(len(all.Records))
	t.Bytes -= uint64(bytes)
	t.waiting -= len(all.Records)
	t.Window = min(2*window, batch)
	t.dispatch(all.Records)
	return nil
}

// handleReceipt ends a record, or a batch for a topic. See msg.ReplyTo.Receipt.
func (t *turn) handleReceipt() error {
	number, err := strconv.ParseUint(string(t.Message.Payload.Body), 10, 64)
	if err != nil {
		return err
	}

	key, failure := numberKey(number&^uint64(msg.ReceiptAtEnd)>>indexBits), t.Message.Err
	superseded := failure != nil && failure.Code == msg.CodeSuperseded
	if msg.StepNumber(number)&msg.ReceiptAtEnd != 0 && failure != nil && hasBegun(failure) {
		// The record has started its invocation, which shows the error itself. So the record counts as taken.
		t.outcome.Erases = failure.Has(msg.CodeErased) // this turn deletes the record
		failure = nil
	}

	// The receipt is for a batch that was sent. If that is gone, the source was deleted meanwhile.
	value, found := t.fields.Entry(fieldSent, key)
	if !found {
		if failure != nil {
			t.report("a record of the deleted source has had no effect: %v", failure)
		}
		return nil
	}
	var s sent
	mustDecode(value, &s)
	batch, _ := t.fields.Entry(fieldBatches, key)

	// The receipt of a topic ends all records of the batch. Any other ends one.
	count := uint64(1)
	if s.To == toTopic {
		count = s.Records
	}
	t.Open -= count
	s.Records -= count
	if s.Records > 0 {
		t.put(fieldSent, key, codec.Append(nil, &s))
	} else {
		t.remove(fieldSent, key)
		t.remove(fieldBatches, key)
		t.Bytes -= uint64(len(batch))
	}

	switch {
	case s.To == toWorkflow && superseded: // by a debounce
		t.Skipped += count
	case failure == nil, s.To == toWorkflow && failure.Code == msg.CodeCancelled: // a run that was ended in its queue shows that itself
		t.Taken += count
	default:
		t.refused(recordsIn(batch, number&(1<<indexBits-1), count), &s, failure)
		return nil
	}
	t.Refusals = 0
	return nil
}

// refused lets records wait if their topic or queue is full, and otherwise makes dead letters of them.
func (t *turn) refused(records []broker.Record, of *sent, failure *msg.Error) {
	sort := of.To
	records = slices.DeleteFunc(records, isErased)
	if len(records) == 0 {
		return
	}
	if sort == toWorkflow && t.isRepeat(&records[0], of.Address, failure) { // each start has its own receipt
		t.endRepeat(&records[0], of.Address, failure.Error())
		return
	}

	topicFull := sort == toTopic && failure.Code == msg.CodeConflict
	queueFull := sort == toWorkflow && failure.Code == msg.CodeResourceExhausted
	if !topicFull && !queueFull {
		for n := range records {
			t.bury(&records[n], of.Address, failure.Error())
		}
	} else if !invariant.Mutated(invariant.DropRefused) {
		t.wait(records, failure.Message)
	}

	// Each refusal costs several records of the log, so the retries begin with a single record.
	if queueFull {
		t.Window = 1
	}
}

// recordsIn returns some records of an encoded batch. It decodes no others, because each record may fail.
func recordsIn(batch []byte, first, count uint64) []broker.Record {
	records := make([]broker.Record, count)
	d := msg.NewDecoder("Batch", batch)
	for n := range first + count {
		if !d.Next() {
			panic("a receipt names a record that its batch lacks")
		}
		if value := d.View(); n >= first {
			mustDecode(value, &records[n-first])
		}
	}
	return records
}
