// Package fold computes the protocol's journal and the next steps from the deliveries of an invocation.
//
// Invariants:
//
//  1. A fold depends only on the run's id, its number, its seed, and the times and deliveries of its entries.
//  2. No command takes effect while an earlier change of state has no reply.
//  3. A Cursor returns only recorded notifications, and none after the batch of another attempt.
//  4. The numbers of steps and the order of notifications are a stored format: see testdata.
package fold

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Fold is the state of a run after some entries. The zero value has none. Only its cursor keeps the
// protocol's journal, so a fold stays small between turns.
type Fold struct {
	run     msg.Index
	seed    msg.Fingerprint
	id      invoke.ID
	nonce   invoke.Nonce
	target  invoke.Target
	cursor  *Cursor // nil in turns
	entries int

	// The current entry.
	now msg.Time
	out *msg.Outcome

	steps         msg.StepNumber
	notifications uint32
	open          map[msg.StepNumber]wait
	queue         []effect           // of one batch: an attempt seals the next one when this is empty
	barrier       msg.StepNumber     // the queue and the next task wait for its reply; 0 means none
	runs          map[uint32]string  // names of the Run commands without a proposal, by completion id
	awakeables    map[uint32]bool    // that are complete
	routes        map[string]msg.Ref // by the id of an own callee: its object, or the Go workflow
	routeBytes    int
	claims        map[[16]byte]claim          // by claimKey, for each id that a call or send has got
	subjects      map[subject]msg.StepNumber  // the open steps that later commands share
	joined        map[msg.StepNumber][]uint32 // the completion ids of those commands
	joinedCount   int
	private       privateTexts
	relayed       *invoke.Input // of a delayed send to Go, until the end of its first entry

	task       msg.StepNumber // the open one, or 0
	batches    uint32         // that were accepted
	token      [16]byte       // of the last one
	seen       uint32         // of the last one
	batchBytes int            // of the last one, into which the queue points
	grewIn     uint32         // the attempt of the task that has last stored a frame
	grewAt     msg.Time

	deployment, failure string
	retention           time.Duration // that the handler has asked for, or 0
	protocol            int           // that the run keeps after a move, or 0
	moves               uint32
	cancellation        uint32       // the number of notifications up to the last cancellation
	attributes          []msg.Header // nil after a change

	revised, guarded bool // of the last batch

	begun, suspended, cancelled, ended bool
}

// The estimated memory of a fold, with the longest key, and of an entry of its maps and its queue.
const (
	foldBytes  = 4 << 10
	itemBytes  = 320
	claimBytes = 64
)

// Bytes returns about how much memory the fold keeps.
func (f *Fold) Bytes() int {
	items := len(f.open) + len(f.queue) + len(f.runs) + len(f.awakeables) + len(f.routes) + len(f.subjects)
	return foldBytes + itemBytes*items + claimBytes*len(f.claims) + 8*f.joinedCount + f.routeBytes + min(len(f.queue), 1)*f.batchBytes
}

// Turn folds the entries of t.State that f lacks, and then t.Deliveries. The fold is useless after a fault.
func (f *Fold) Turn(t *msg.Turn) *msg.Outcome {
	f.run, f.seed = t.Workflow.Run, t.Workflow.Seed
	o := &msg.Outcome{Run: t.Run}
	err := f.catchUp(t.State.Fields)
	if err == nil {
		err = f.apply(t.Now, t.Deliveries, o)
	}
	if err != nil {
		return &msg.Outcome{Run: t.Run, Park: true, Fault: fmt.Sprintf("fold entry %d of %v: %v", f.entries+1, t.Message.Target, err)}
	}
	for i := range o.Tasks {
		o.Tasks[i].Traceparent = t.Workflow.Traceparent
	}
	if !f.ended && f.task == 0 && len(f.open) == 0 {
		o.AwaitsSignals = []string{invoke.RunSignal}
	}
	o.Attributes = f.shownAttributes()
	return o
}

// catchUp folds the entries that f lacks.
func (f *Fold) catchUp(fields msg.Fields) (err error) {
	if fields == nil || fields.Len(msg.JournalField) == f.entries {
		return nil
	}
	var entry msg.Entry
	var o msg.Outcome
	if list, ok := fields.(interface{ Item(string, int) []byte }); ok { // Items would pass all earlier entries each time
		for count := fields.Len(msg.JournalField); err == nil && f.entries < count; {
			err = f.replay(list.Item(msg.JournalField, f.entries), &entry, &o)
		}
		return err
	}
	fields.Items(msg.JournalField, func(index int, item []byte) bool {
		if index == f.entries {
			err = f.replay(item, &entry, &o)
		}
		return err == nil
	})
	return err
}

// replay folds a recorded entry. It uses the memory of e and o.
func (f *Fold) replay(item []byte, e *msg.Entry, o *msg.Outcome) error {
	if err := e.Decode(item); err != nil {
		return err
	}
	*o = msg.Outcome{Steps: o.Steps[:0], Sends: o.Sends[:0], Tasks: o.Tasks[:0]}
	if err := f.apply(e.Time, e.Deliveries, o); err != nil {
		return err
	}
	if !slices.EqualFunc(o.Steps, e.Steps, func(a, b msg.Step) bool { return a.Kind == b.Kind }) {
		f.entries--
		return fmt.Errorf("its %d steps differ from the %d of this version: run the version that wrote it", len(e.Steps), len(o.Steps))
	}
	return nil
}

// apply folds one entry, new or recorded, and adds its consequences to o.
func (f *Fold) apply(now msg.Time, deliveries []msg.Delivery, o *msg.Outcome) error {
	f.now, f.out = now, o
	for i := 0; i < len(deliveries) && !f.ended; i++ {
		if err := f.deliver(&deliveries[i]); err != nil {
			return fmt.Errorf("read the %v: %w", deliveries[i].Kind, err)
		}
		f.drain()
	}

	if !f.ended && f.relayed != nil {
		f.relay()
	}

	// Start an attempt if none is running. A suspended handler needs one only for a notification that it has not seen.
	if !f.ended && f.task == 0 && f.barrier == 0 && (!f.suspended || f.notifications > f.seen) {
		f.task = f.addStep(msg.Step{Kind: msg.StepActivity, Name: invoke.Activity})
		f.begun = true
		f.suspended = false
		f.grewIn = 1
		f.grewAt = now
		o.Tasks = append(o.Tasks, msg.Task{Step: f.task, Activity: invoke.Activity})
	}

	f.out = nil
	f.entries++
	return nil
}

func (f *Fold) deliver(d *msg.Delivery) error {
	if d.Err != nil && d.Step != f.task {
		f.private.add(d.Err)
	}
	switch {
	case d.Kind == msg.DeliveryStart:
		return f.start(d.Payload)
	case f.target.Sort.IsGo():
		f.deliverToRelay(d)
	case d.Kind == msg.DeliverySignal && d.Name == invoke.RunBatch:
		return f.offer(d.Payload)
	case d.Kind == msg.DeliverySignal:
		return f.receiveSignal(d.Payload)
	case d.Kind == msg.DeliveryOutcome && d.Step == f.task && f.task != 0:
		return f.closeTask(d)
	case d.Kind == msg.DeliveryOutcome:
		return f.closeStep(d)
	case d.Kind == msg.DeliveryCancel:
		f.cancel(d)
	}
	return nil
}

func (f *Fold) start(input msg.Payload) error {
	in, err := invoke.DecodeInput(input.Body)
	if err != nil {
		return err
	}
	f.id, f.target = in.ID, in.Target
	f.nonce = invoke.NonceOf(in, f.seed)
	if f.cursor != nil {
		f.cursor.start(in)
	}
	if in.Sort.IsGo() {
		f.relayed = in
	}
	if in.Sort.Enters() {
		f.barrier = f.callObject(invoke.ObjectEnter, msg.Payload{Body: strconv.AppendUint(nil, uint64(in.Sort), 10)}, wait{})
	}
	return nil
}

func (f *Fold) cancel(d *msg.Delivery) {
	switch {
	case invoke.IsKill(d):
		f.kill(msg.Errorf(msg.CodeCancelled, "killed"))
	case !f.begun:
		f.kill(msg.Errorf(msg.CodeCancelled, "cancelled"))
	default:
		f.cancelled = true
		f.notify(frames.Signal(frames.SignalCancel, "", frames.Result{}), 0)
		f.cancellation = f.notifications
	}
}

func (f *Fold) receiveSignal(p msg.Payload) error {
	frame, err := onlyFrame(p, frames.TypeSignal)
	if err != nil {
		return err
	}
	c, err := frames.Decode(frame)
	if err != nil || f.awakeables[c.Signal] {
		return err
	}
	if c.Signal >= frames.AwakeableFirst {
		if invoke.NonceIn(frame) != f.nonce { // it is for an earlier invocation with this id
			return nil
		}
		put(&f.awakeables, c.Signal, true)
	}
	f.notify(frame, 0)
	return nil
}

func (f *Fold) closeTask(d *msg.Delivery) (err error) {
	if d.Err != nil {
		f.kill(d.Err)
	} else if len(d.Payload.Body) > 0 {
		err = f.offer(d.Payload)
	}
	f.task = 0
	return err
}

// offer accepts a batch if its attempt has seen all earlier ones, and ignores it otherwise.
func (f *Fold) offer(p msg.Payload) error {
	b, err := invoke.DecodeBatch(p.Body)
	if err != nil {
		return err
	}
	if b.Moves {
		f.move(b)
		return nil
	}

	// This check is the only fence against an earlier attempt, because a new owner waits for no lease
	// (docs/design/services.md#an-invocation-is-a-run-of-a-workflow).
	follows := b.Task == msg.TaskName{Run: f.run, Step: f.task} && b.Number == f.batches && (b.First || b.Token == f.token)
	if !follows {
		return nil
	}

	f.batches++

	// A batch names the rules by which it is folded, so that older journals keep their meaning.
	f.revised, f.guarded = b.Revised, b.Guarded
	f.token = b.Token
	f.seen = b.Seen
	f.suspended = false
	f.batchBytes = len(p.Body)
	if f.deployment == "" {
		f.deployment, f.attributes = b.Deployment, nil
	}
	if f.retention == 0 && b.Retention > 0 {
		f.retain(b.Retention)
	}

	for _, frame := range b.Frames {
		if err := f.accept(frame, b); err != nil {
			return err
		}
	}
	if b.Err != nil {
		f.failure = cut(cmp.Or(b.Err.Message, b.Err.Code), labelBytesMax)
		f.attributes = nil
		f.queue = append(f.queue, effect{Command: &frames.Command{Type: frames.TypeError}, batch: b})
	}
	return nil
}

// retain sets the retention of the run, and of the state of a workflow.
func (f *Fold) retain(retention time.Duration) {
	f.retention, f.attributes = retention, nil
	if f.target.Sort == invoke.SortWorkflow {
		f.out.Sends = append(f.out.Sends, msg.Outgoing{Target: f.target.Object(), Handler: invoke.ObjectRetain,
			Payload: msg.Payload{Body: strconv.AppendInt(nil, int64(retention), 10)}})
	}
}

// accept adds a frame of a batch to the protocol's journal, and its effect to the queue.
func (f *Fold) accept(frame frames.Frame, b *invoke.Batch) error {
	if frame.Type == frames.TypeSuspension || frame.Type == frames.TypeEnd { // the Output before an End ends the run
		f.suspended = frame.Type == frames.TypeSuspension
		return nil
	}

	c, err := frames.Decode(frame)
	if err != nil {
		return err
	}
	f.grewIn, f.grewAt = b.Attempt, f.now
	if f.cursor != nil && c.Type.IsCommand() {
		f.cursor.addCommand(frame, c)
	}

	e := effect{Command: c, frame: frame}
	switch {
	case c.Type == frames.TypeEagerState, c.Type == frames.TypeEagerStateKeys, c.Type >= frames.TypeCustom:
		return nil
	case c.Type == frames.TypeRun:
		put(&f.runs, c.Completion, cut(c.Name, labelBytesMax))
		return nil
	case c.Type == frames.TypeCall, c.Type == frames.TypeSend:
		if len(b.Sorts) == 0 {
			return fmt.Errorf("the call of %.64q has no sort", c.Service)
		}
		e.sort, b.Sorts = invoke.Sort(b.Sorts[0]), b.Sorts[1:]
	}
	f.queue = append(f.queue, e)
	return nil
}

// notify adds a notification to the protocol's journal. The completion id counts only for the result of a Run.
func (f *Fold) notify(frame frames.Frame, completion uint32) {
	f.notifications++
	if f.cursor != nil {
		f.cursor.addNotification(frame, completion)
	}
}

// onlyFrame returns the frame of a payload, which must have the type.
func onlyFrame(p msg.Payload, want frames.Type) (frames.Frame, error) {
	list, err := frames.Split(p.Body)
	if err != nil || len(list) != 1 || list[0].Type != want {
		return frames.Frame{}, fmt.Errorf("%w: want one of type %#04x", frames.ErrMalformed, uint16(want))
	}
	return list[0], nil
}

// put sets an entry of a map that may be nil. A short invocation needs few of its maps.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
