package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// Output collects the results of one step of a partition: the records to append, and the
// effects to carry out. The zero value is empty.
//
// Invariants:
//
//  1. Records are in order. All of them are appended before any effect is carried out.
//  2. Records and their slices are valid until Reset, which reuses their memory. The
//     messages and turns in effects stay valid.
type Output struct {
	Records []*msg.Record
	Effects []msg.Effect

	// Of a partition with rows.
	Loads []*Load
	Batch *Batch // nil: none
	Cost  int    // of the changed rows at the next start, in bytes of the log that take as long

	used, spare []*recordBuffer
}

// spareRecordsMax is the number of records that an output keeps for later steps.
const spareRecordsMax = 64

// recordBuffer is a record with memory for the slices that most records have.
type recordBuffer struct {
	record   msg.Record
	consumed [1]msg.MessageID
	finished [1]msg.Index
	changes  [1]msg.Change
	tasks    [1]msg.TaskName
	outbox   [1]*msg.Message
	acked    [4]msg.MessageID
	answers  [1]msg.Answer
	attempts [1]msg.AttemptCount
}

// Reset empties the output for another step.
func (o *Output) Reset() {
	clear(o.Records)
	clear(o.Effects)
	clear(o.Loads)
	o.Records, o.Effects, o.Loads, o.Batch, o.Cost = o.Records[:0], o.Effects[:0], o.Loads[:0], nil, 0
	for n, b := range o.used {
		if *b = (recordBuffer{}); len(o.spare) < spareRecordsMax {
			o.spare = append(o.spare, b)
		}
		o.used[n] = nil
	}
	o.used = o.used[:0]
}

// newRecord returns an empty record. The caller adds it to Records.
func (o *Output) newRecord() *msg.Record {
	var b *recordBuffer
	if last := len(o.spare) - 1; last >= 0 {
		b, o.spare = o.spare[last], o.spare[:last]
	} else {
		b = new(recordBuffer)
	}
	o.used = append(o.used, b)
	r := &b.record
	r.Consumed, r.Finished, r.Changes, r.Outbox = b.consumed[:0], b.finished[:0], b.changes[:0], b.outbox[:0]
	r.Acked, r.Answers, r.Attempts, r.TasksEnded = b.acked[:0], b.answers[:0], b.attempts[:0], b.tasks[:0]
	return r
}

func (o *Output) add(e msg.Effect) { o.Effects = append(o.Effects, e) }

// reply sends a reply to a waiter when the record with the index is durable.
func (o *Output) reply(w msg.Waiter, index msg.Index, r msg.Reply) {
	o.Effects = append(o.Effects, msg.Effect{Kind: msg.EffectReply, Index: index, Reply: r, Waiter: w})
}

// run starts a run of a handler.
func (o *Output) run(t *msg.Turn) { o.add(msg.Effect{Kind: msg.EffectRun, Turn: t}) }

// deliver delivers a message to its destination.
func (o *Output) deliver(m *msg.Message) { o.add(msg.Effect{Kind: msg.EffectDeliver, Message: m}) }

// acknowledge tells the sender of a message that it is consumed.
func (o *Output) acknowledge(id msg.MessageID) { o.add(msg.Effect{Kind: msg.EffectAck, Ack: id}) }

// perform starts an attempt of an activity when the record with the index is durable.
func (o *Output) perform(t *msg.TaskRun, index msg.Index) {
	o.add(msg.Effect{Kind: msg.EffectPerform, Index: index, Task: t})
}

// interrupt stops an attempt of an activity whose outcome no longer counts.
func (o *Output) interrupt(t *msg.TaskRun) { o.add(msg.Effect{Kind: msg.EffectInterrupt, Task: t}) }

// probe sends a message of the search for deadlocks.
func (o *Output) probe(b *msg.Probe) { o.add(msg.Effect{Kind: msg.EffectProbe, Probe: b}) }

// report sends a report to the operators: something has stopped, or keeps failing.
func (o *Output) report(r msg.Reply) { o.add(msg.Effect{Kind: msg.EffectReport, Reply: r}) }
