package connect

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file decides when a source reads, and takes the batches.

// The maps of a source. Numbers are keys of 16 hexadecimal digits.
const (
	fieldOwn     = "s" // the keys below; releases up to 0.9.0 also stored "upgraded"
	fieldSent    = "c" // sent, by the serial of a batch
	fieldBatches = "b" // the records of such a batch, for dead letters
	fieldWaiting = "w" // records that a target has had no room for, each as a batch
	fieldLetters = "d" // letter by id
	fieldIDs     = "i" // the fingerprints of the ids of webhooks
	fieldExpiry  = "e" // their times of expiry, each with the fingerprint

	keyRule     = "rule"
	keyPosition = "position"
	keyFormer   = "former"  // the kinds of earlier rules for which the source may have records, with spaces between them
	keyTwin     = "twin"    // twinUnknown, or the source for which this one has begun with a pause, until that ends
	keyDeleted  = "deleted" // the last rule of a deleted source, which has no keyRule
)

// Bounds of a source, which is in memory, and of a turn, whose record has 8 MiB. The escapes of JSON can make
// an input six times as large as its record.
const (
	openMax        = 10_000
	openBytesMax   = 64 << 20
	lettersMax     = 1000
	letterBytesMax = 64 << 20
	batchBytesMax  = 256 << 10
	inputBytesMax  = topic.BatchBytesMax // a record with a larger input is a dead letter
	recordBytesMax = 4 << 20             // a larger record stops its partition
	reasonBytesMax = 500
)

// turn is a turn of a source.
type turn struct {
	*msg.Turn
	root
	program *Program
	outcome *msg.Outcome
	fields  msg.Fields // without the changes of the turn

	callee invoke.Callee // checkSending sets it

	stored           *stored // nil until it is needed
	waiting, letters int     // entries of their maps, with the changes of the turn
}

// stored has the entries of fieldOwn.
type stored struct {
	rule     SourceRule
	position broker.Position
	twin     string
}

func (t *turn) name() string { return t.Message.Target.Key }

// exists reports whether operators see the source.
func (t *turn) exists() bool { return t.State.Exists && !t.Deleted }

func numberKey(n uint64) string { return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, n)) }

func (t *turn) put(field, key string, value []byte) {
	t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: msg.ChangePut, Field: field, Key: key, Value: value})
}

func (t *turn) remove(field, key string) {
	t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: msg.ChangeRemove, Field: field, Key: key})
}

// report logs a text for operators.
func (t *turn) report(format string, args ...any) {
	t.outcome.Report(fmt.Sprintf(format, args...))
}

// mustDecode panics at damaged data, which parks the source: see program.RunOwn.
func mustDecode(value []byte, n codec.Noun) {
	if err := codec.Decode("entry of a source", value, n); err != nil {
		panic(err)
	}
}

func (t *turn) own() *stored {
	if t.stored == nil {
		t.stored = new(stored)
		position, _ := t.fields.Entry(fieldOwn, keyPosition)
		mustDecode(position, &t.stored.position)
		twin, _ := t.fields.Entry(fieldOwn, keyTwin)
		t.stored.twin = string(twin)
		if rule, found := t.fields.Entry(fieldOwn, keyRule); found {
			if err := json.Unmarshal(rule, &t.stored.rule); err != nil {
				panic(err)
			}
		}
	}
	return t.stored
}

func (t *turn) moveTo(p broker.Position) {
	t.own().position = p
	t.put(fieldOwn, keyPosition, codec.Append([]byte{}, &p))
}

func (t *turn) nextSerial() uint64 {
	t.Serial++
	return t.Serial
}

// finish begins the work that the state allows, and writes the root.
func (t *turn) finish() {
	if t.waiting > 0 && !t.Retrying && !t.holdsBack() {
		t.Retrying, t.Refusals = true, t.Refusals+1
		t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: handlerRetry, Handler: handlerRetry, Due: t.Now.Add(topic.PauseAfter(t.Refusals))})
	}
	if t.Open == 0 {
		t.Refusal = ""
		t.Refusals = 0
		t.Window = 0
	}
	if t.mayRead() {
		t.startRead()
	}
	t.outcome.Root = new(payload(&t.root))
}

func (t *turn) mayRead() bool {
	if t.Deleted {
		return false
	}
	if t.Reading == 0 && !t.Paused && t.isUnchecked() {
		return true
	}
	if t.Reading != 0 || t.Paused || t.Lost || t.waiting > 0 || !t.hasRoom(t.program.config.Limits.Batch) || t.hasTooManyLetters() {
		return false
	}
	rule := &t.own().rule
	return !rule.isHook() && !rule.IsLog() && (t.Open == 0 || rule.target().sort != toTopic) // a later batch would pass one that the topic refuses
}

// hasRoom reports whether a number of records may become open.
func (t *turn) hasRoom(records int) bool {
	return int(t.Open)+records <= t.program.config.Limits.Open && t.Bytes+recordBytesMax <= openBytesMax
}

func (t *turn) hasTooManyLetters() bool {
	return t.letters-int(t.Repeats) >= t.program.config.Limits.Letters || t.LetterBytes >= letterBytesMax
}

func (t *turn) startRead() {
	own := t.own()
	t.Reading = t.nextSerial()
	task := msg.Task{Activity: activityRead, Handler: handlerBatch, Retry: remote.AttemptsRetry, Input: payload(&search{
		read:  read{Serial: t.Reading, From: own.rule.From, At: own.position, Newest: own.rule.Start == Newest, Probe: t.Problem != ""},
		Check: t.isUnchecked(), Revived: t.Revived,
	})}
	if t.Problem != "" {
		task.Due = t.Now.Add(topic.PauseAfter(t.Failures))
	}
	t.outcome.Tasks = append(t.outcome.Tasks, task)
}

// stopRead ends the read, whose batch then does not count.
func (t *turn) stopRead() {
	t.Reading, t.outcome.Stop = 0, []msg.StepNumber{1}
}

// handleBatch takes the outcome of a read.
func (t *turn) handleBatch() error {
	var r search
	if failure := t.Message.Err; failure != nil { // of the engine, so it is not known of which read
		t.stopRead()
		r.Problem = failure.Error()
	} else if err := codec.Decode("Read", t.Message.Payload.Body, &r); err != nil {
		return err
	}

	// Only the latest read counts. A seek, a pause or a new rule may have stopped this one.
	if r.Serial != t.Reading || !t.exists() {
		return nil
	}

	t.Reading = 0
	switch at := t.own().position; {
	case r.Replaced:
		t.leaveReplacedTopic()
	case r.Problem != "":
		t.failRead(r.Problem, r.Lost)
	case t.isUnchecked():
		t.endCheck(&r)
	case !r.continues(&at):
		t.failRead("the client of the broker has returned a batch that does not begin at the position", false)
	default:
		t.takeBatch(&r.read, len(at.Next))
	}
	return nil
}

// continues reports whether the batch of a read begins at a position, and has its records in order.
func (r *read) continues(at *broker.Position) bool {
	if r.At.ID != at.ID || !slices.Equal(r.At.Next, at.Next) || len(r.Batch.Next) < len(at.Next) {
		return false
	}
	next := make([]uint64, len(r.Batch.Next))
	copy(next, at.Next)
	for n := range r.Batch.Records {
		record := &r.Batch.Records[n]
		if int(record.Partition) >= len(next) || record.Offset < next[record.Partition] {
			return false
		}
		next[record.Partition] = record.Offset + 1
	}
	return slices.EqualFunc(next, r.Batch.Next, func(least, got uint64) bool { return least <= got })
}

func (t *turn) failRead(problem string, lost bool) {
	problem = msg.Shortened(problem, reasonBytesMax)
	if problem != t.Problem {
		t.report("%s", problem)
	}
	t.Failures++
	t.Problem = problem
	t.Lost = lost
}

func (t *turn) takeBatch(r *read, partitions int) {
	if r.Batch.Notice != "" {
		t.report("%s", r.Batch.Notice)
	}
	if partitions > 0 && len(r.Batch.Next) > partitions {
		t.report("the topic has %d partitions now, not %d: keys that have moved may come out of order", len(r.Batch.Next), partitions)
	}

	t.Problem = ""
	t.Revived = false
	if !r.Probe { // a read may fail although its probe succeeds, and then needs longer pauses
		t.Failures = 0
	}
	t.Warning = r.Batch.Warning

	past := r.At.Past
	if t.hasDistinctRecords() {
		past.Note(r.Batch.Records, t.Now)
	}
	if len(r.Batch.Records) == 0 || !invariant.Mutated(invariant.KeepPosition) || t.Serial%3 != 0 {
		t.moveTo(broker.Position{ID: r.ID, Next: r.Batch.Next, Stamps: r.Batch.Stamps, Held: r.Held, Past: past})
	}

	id := msg.FingerprintOf(r.ID)
	prefix := fmt.Sprintf("%s-%x", t.name(), id[:4])
	for n := range r.Batch.Records {
		record := &r.Batch.Records[n]
		record.ID = fmt.Sprintf("%s-%d-%d", prefix, record.Partition, record.Offset)
	}
	t.take(r.Batch.Records)
}

// hasDistinctRecords reports broker.Traits.Distinct of the source's broker.
func (t *turn) hasDistinctRecords() bool {
	c := converter{program: t.program, rule: &t.own().rule}
	return c.hasDistinctRecords()
}
