package partition

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// world runs loops, a committer and their engines in one goroutine, on a host in memory.
// A seed determines the order of all steps. Clients add entries to ledgers, each of which
// sends the entry to a sink; they repeat requests without a reply. The world can crash
// before any step. It also gives the loops effects that begin and interrupt activities.
//
// The partitions have rows, which leave memory at every chance.
//
// The world checks the order rule, the release rule and the rule of batches in each
// step. At the end it checks that every acknowledged entry is in its ledger and in its
// sink, once.
type world struct {
	random     *rand.Rand
	loops      []*Loop
	boxes      [][]Input // by loop: inputs on their way
	committer  *Committer
	store      *memory.Store
	host       *memory.Host
	epoch      msg.Epoch
	now        msg.Time
	full       bool // the buffer has no room
	partitions int
	rows       *worldRows

	flying *host.Frame
	turns  []*msg.Turn

	clients   []*worldClient
	requests  uint64
	sent      map[msg.MessageID]msg.Position
	consumed  map[msg.MessageID]msg.Position
	positions []map[msg.Index]msg.Position // by partition
	stored    msg.Position                 // the log is durable up to it
	began     msg.Position                 // the last record at the start
	told      []msg.Position               // by loop: the last durable position that it knows
	seen      map[string]int               // by ledger: the largest number of entries in a reply
	tasks     map[msg.StepNumber]*worldTask
	asked     msg.StepNumber
	trace     hash.Hash64

	planted plant
	late    []byte // for plantLateAppend: the previous record

	crashes, trims, routed, answers, begun, interrupted int
	loads, publications                                 int
}

// worldTask is an activity that its loop holds.
type worldTask struct {
	position    msg.Position // of its record
	interrupted bool
	loop        int
}

// plant is a bug that worlds have to find.
type plant int

const (
	plantNothing      plant = iota
	plantEarlyDurable       // a frame counts as durable when its write begins
	plantTrim               // one frame too many is trimmed
	plantLateAppend         // records are written in the wrong order
	plantWrongStart         // a checkpoint has a frame number that is too large
	plantLostRouted         // a command between loops is lost
	plantLostDurable        // loops do not learn that a frame is durable
	plantEarlyTask          // an activity begins before its record is durable
	plantLostTask           // an activity is lost
	plantLostLoad           // a load never ends
	plantCount
)

// worldClient sends one request at a time, and repeats it until it has a reply.
type worldClient struct {
	id       int
	number   uint64
	request  msg.Request
	waiter   *worldWaiter
	acked    []string // entries, as "ledger entry"
	possible string   // the entry of the current request
	floor    int      // entries that replies had shown before the current request
}

type worldWaiter struct {
	client *worldClient // nil: the world inspects a state
	done   bool
	state  *msg.Snapshot
}

func (w *worldWaiter) Answer(msg.Reply) { panic("only the world answers") }

var worldKinds = []msg.Kind{
	{Name: "ledger", Handlers: []msg.Handler{{Name: "append", Mode: msg.ModeUpdate}, {Name: "read", Mode: msg.ModeRead}}},
	{Name: "sink", Handlers: []msg.Handler{{Name: "count", Mode: msg.ModeUpdate}}},
}

type worldEntry struct{ Entry, Sink string }

// worldFailure is the panic that ends a world.
type worldFailure string

func (w *world) fail(format string, args ...any) { panic(worldFailure(fmt.Sprintf(format, args...))) }

func newWorld(seed uint64, partitions, loops int) *world {
	w := &world{
		random: rand.New(rand.NewPCG(seed, 7)), now: noon, partitions: partitions, seen: map[string]int{}, trace: fnv.New64a(),
		tasks: map[msg.StepNumber]*worldTask{},
		store: memory.New(memory.Config{Identity: host.Identity{Partitions: partitions}, FrameBytesMax: 600}),
		boxes: make([][]Input, loops), told: make([]msg.Position, loops),
		sent: map[msg.MessageID]msg.Position{}, consumed: map[msg.MessageID]msg.Position{},
		positions: make([]map[msg.Index]msg.Position, partitions),
	}
	for p := range w.positions {
		w.positions[p] = map[msg.Index]msg.Position{}
	}
	for n := range 4 {
		w.clients = append(w.clients, &worldClient{id: n})
	}
	w.rows = new(worldRows)
	w.start()
	return w
}

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

// worldBuffer is the open buffer, with checks.
type worldBuffer struct{ w *world }

func (b worldBuffer) Reserve(n int) bool                { return !b.w.full && b.w.committer.Reserve(n) }
func (b worldBuffer) Want(position msg.Position, n int) { b.w.committer.Want(position, n) }
func (b worldBuffer) Frame() msg.FrameNumber            { return b.w.committer.Frame() }

// Append checks that messages are consumed after they were sent.
func (b worldBuffer) Append(now msg.Time, record []byte) msg.Position {
	if b.w.planted == plantLateAppend {
		record, b.w.late = b.w.late, bytes.Clone(record)
		if record == nil {
			return b.w.committer.Stats().Appended + 1
		}
	}
	position := b.w.committer.Append(now, record)
	r, err := msg.DecodeRecord(record)
	if err != nil {
		b.w.fail("record %d: %v", position, err)
	}
	for _, m := range r.Outbox {
		b.w.sent[m.ID] = position
	}
	for _, id := range r.Consumed {
		if cause, ok := b.w.sent[id]; !ok || cause > position {
			b.w.fail("order rule: message %v was consumed at %d and sent at %d (%v)", id, position, cause, ok)
		}
		b.w.consumed[id] = position
	}
	b.w.positions[r.Partition][r.Index] = position
	return position
}

// start recovers the partitions from the host and makes new loops.
func (w *world) start() {
	var err error
	if w.host, err = w.store.Open(); err != nil {
		w.fail("%v", err)
	}
	epoch, last, err := w.host.Log().Acquire(context())
	if err != nil {
		w.fail("%v", err)
	}
	w.epoch, w.committer = epoch, NewCommitter(epoch, last, w.host.Capabilities().FrameBytesMax)
	w.stored = w.committer.Stats().Durable
	w.began = w.stored
	recovered := w.replay(w.openRows())
	w.loops = nil
	for i := range w.boxes {
		w.boxes[i], w.told[i] = nil, w.stored
	}
	for i := range w.boxes {
		var owned []Recovered
		for p := i; p < w.partitions; p += len(w.boxes) {
			owned = append(owned, recovered[p])
		}
		l := New(Config{Buffer: worldBuffer{w}, CheckpointBytes: 1 << 40}, w.partitions, owned)
		w.loops = append(w.loops, l)
		w.take(i, l.Recover(w.now, epoch, nil))
	}
}

// replay applies the records after the checkpoints.
func (w *world) replay(list []Recovered) []Recovered {
	for _, r := range list {
		c := r.Checkpoint
		if c.Frame == 0 {
			continue
		}
		if oldest := w.host.Log().Oldest(); c.Frame < oldest {
			w.fail("partition %d needs the log from frame %d, it begins at frame %d", c.Partition, c.Frame, oldest)
		}
		if next := w.committer.Frame(); c.Frame > next {
			w.fail("partition %d needs the log from frame %d, it ends before frame %d", c.Partition, c.Frame, next)
		}
	}
	var r Reader
	for f, err := range w.host.Log().Frames(0) {
		if err == nil {
			err = r.Read(&f, func(_ msg.Position, record []byte) error { return w.apply(list, record) })
		}
		if err != nil {
			w.fail("recovery: %v", err)
		}
	}
	for _, r := range list {
		if r.Engine.Index() < r.Checkpoint.End {
			w.fail("the checkpoint of partition %d includes record %d, the log ends at %d", r.ID, r.Checkpoint.End, r.Engine.Index())
		}
	}
	return list
}

func (w *world) apply(list []Recovered, record []byte) error {
	r, err := msg.DecodeRecord(record)
	if err != nil {
		return err
	}
	if r.Index <= list[r.Partition].Checkpoint.Start {
		return nil
	}
	return list[r.Partition].Engine.Apply(r)
}

// crash restarts the process. A frame that is being written is either durable or lost.
func (w *world) crash() {
	w.crashes++
	if w.flying != nil && w.chance(50) {
		w.append()
	}
	w.flying, w.turns, w.full = nil, nil, false
	clear(w.tasks)
	w.store.Crash()
	for _, c := range w.clients {
		c.waiter = nil
	}
	w.forget()
	w.start()
}

// forget drops the notes about lost records.
func (w *world) forget() {
	lost := func(p msg.Position) bool { return p > w.stored }
	for id, p := range w.sent {
		if lost(p) {
			delete(w.sent, id)
		}
	}
	for id, p := range w.consumed {
		if lost(p) {
			delete(w.consumed, id)
		}
	}
	for _, list := range w.positions {
		for index, p := range list {
			if lost(p) {
				delete(list, index)
			}
		}
	}
}

// append ends the write of the current frame.
func (w *world) append() {
	if err := w.host.Log().Append(w.flying); err != nil {
		w.fail("%v", err)
	}
	w.stored = w.flying.First + msg.Position(w.flying.Count) - 1
}

// write begins or ends the write of a frame.
func (w *world) write() {
	if w.flying == nil {
		if w.flying = w.committer.Next(w.now).Frame; w.flying != nil && w.planted == plantEarlyDurable {
			w.durable(w.flying.First + msg.Position(w.flying.Count) - 1)
		}
		return
	}
	w.append()
	w.committer.Written(w.now, time.Duration(w.random.IntN(1_000_000)), w.flying.Hash())
	w.flying = nil
	if w.planted != plantEarlyDurable && w.planted != plantLostDurable {
		w.durable(w.stored)
	}
}

func (w *world) durable(position msg.Position) {
	for i := range w.boxes {
		w.tell(i, Input{Kind: InputDurable, Position: position})
	}
}

func (w *world) tell(loop int, in Input) { w.boxes[loop] = append(w.boxes[loop], in) }

func (w *world) owner(p msg.Partition) int { return int(p) % len(w.boxes) }

// turn gives a loop a few of its inputs and runs a turn.
func (w *world) turn(i int) {
	l := w.loops[i]
	for n := w.random.IntN(4); n > 0 && len(w.boxes[i]) > 0; n-- {
		in := w.boxes[i][0]
		w.boxes[i] = w.boxes[i][1:]
		if in.Kind == InputDurable {
			w.told[i] = in.Position
		}
		l.Push(in)
	}
	if ready, _ := l.Ready(w.now); ready {
		w.take(i, l.Turn(w.now, 1+w.random.IntN(4)))
	}
}

// take carries out and checks an output.
func (w *world) take(i int, o *Output) {
	fmt.Fprintln(w.trace, i, len(o.Turns), len(o.Routed), len(o.Answers), len(o.Tasks), len(o.Batches), o.Appended, w.committer.Stats().Appended)
	for _, r := range o.Routed {
		w.routed++
		w.checkRouted(&r)
		if w.planted == plantLostRouted {
			continue
		}
		w.tell(w.owner(r.Partition), Input{Kind: InputCommand, Partition: r.Partition, Command: r.Command, Cause: r.Cause})
	}
	for _, t := range o.Turns {
		if id := t.Message.ID; id.Number > 0 && w.sent[id] == 0 {
			w.fail("order rule: message %v runs before its record is written", id)
		}
		if at := w.positions[t.Partition][t.Seen]; t.Direct && (at > w.told[i] || at > w.stored) {
			w.fail("release rule: a direct read sees the record at %d, the log is durable up to %d", at, w.stored)
		}
		w.turns = append(w.turns, t)
	}
	w.takeRows(i, o)
	for _, a := range o.Answers {
		w.answer(i, &a)
	}
	for _, t := range o.Tasks {
		w.beginTask(i, t.Task.Step)
	}
	w.interrupted += len(o.Interrupts)
}

// changeTasks gives a loop an effect that begins an activity, with the newest record of
// one of its partitions, or one that interrupts an activity.
func (w *world) changeTasks(i int) {
	l := w.loops[i]
	if len(l.owned) == 0 {
		return
	}
	m := l.owned[w.random.IntN(len(l.owned))]
	e := msg.Effect{Kind: msg.EffectInterrupt, Task: taskOf(msg.StepNumber(w.random.Uint64N(uint64(w.asked) + 1)))}
	if w.chance(80) {
		w.asked++
		e = msg.Effect{Kind: msg.EffectPerform, Index: m.engine.Index(), Task: taskOf(w.asked)}
		w.tasks[w.asked] = &worldTask{loop: i, position: w.positions[m.id][e.Index]}
		if w.planted == plantEarlyTask {
			e.Index = 0
		}
	} else if t := w.tasks[e.Task.Task.Step]; t != nil {
		if t.loop != i {
			return
		}
		t.interrupted = true
	}
	l.out.reset()
	l.step.Reset()
	if w.planted != plantLostTask {
		l.step.Effects = append(l.step.Effects, e)
	}
	l.finishStep(m, w.now, 0)
	w.take(i, &l.out)
}

// beginTask checks the release rule for an activity.
func (w *world) beginTask(loop int, step msg.StepNumber) {
	t := w.tasks[step]
	switch {
	case t == nil:
		w.fail("activity %d begins twice", step)
	case t.interrupted:
		w.fail("activity %d begins after it was interrupted", step)
	case t.position > w.told[loop] || t.position > w.stored:
		w.fail("release rule: activity %d of the record at %d begins, the log is durable up to %d", step, t.position, w.stored)
	}
	delete(w.tasks, step)
	w.begun++
}

func (w *world) checkRouted(r *Routed) {
	switch r.Command.Kind {
	case msg.CommandDeliver:
		if p := w.sent[r.Command.Message.ID]; p == 0 || p > max(r.Cause, w.began) {
			w.fail("order rule: message %v is routed with cause %d, its record is at %d", r.Command.Message.ID, r.Cause, p)
		}
	case msg.CommandAck:
		if p := w.consumed[r.Command.Ack]; p == 0 || p > max(r.Cause, w.began) {
			w.fail("order rule: the acknowledgement of %v is routed with cause %d, its record is at %d", r.Command.Ack, r.Cause, p)
		}
	}
}

// answer gives a reply to its client, and checks the release rule.
func (w *world) answer(loop int, a *Answer) {
	waiter := a.Waiter.(*worldWaiter)
	c := waiter.client
	switch {
	case c == nil:
		waiter.state = a.Reply.State
		return
	case waiter.done:
		w.fail("client %d was answered twice", c.id)
	case c.waiter != waiter:
		return // the reply is from before a crash
	}
	waiter.done, c.waiter = true, nil
	w.answers++
	if a.Reply.Err != nil {
		return // the client repeats the request
	}
	switch c.request.Operation {
	case msg.OperationInspect:
		p := msg.PartitionOf(c.request.Target, "", w.partitions)
		if at := w.positions[p][a.Reply.Version]; at > w.told[loop] || at > w.stored {
			w.fail("release rule: a reply shows record %d at %d, the log is durable up to %d", a.Reply.Version, at, w.stored)
		}
	case msg.OperationCall:
		if c.request.Handler == "append" {
			c.acked, c.possible = append(c.acked, c.possible), ""
			break
		}
		var entries []string
		_ = json.Unmarshal(a.Reply.Payload.Body, &entries)
		key := c.request.Target.Key
		if len(entries) < c.floor {
			w.fail("release rule: ledger %s had %d entries, now it has %d", key, c.floor, len(entries))
		}
		w.seen[key] = max(w.seen[key], len(entries))
	}
	c.request = msg.Request{}
}

// act lets a client send its next request, or repeat one.
func (w *world) act(c *worldClient) {
	if c.waiter != nil {
		return
	}
	if c.request.Target.Kind == "" {
		c.request = w.newRequest(c)
	}
	w.requests++
	c.floor = w.seen[c.request.Target.Key]
	c.waiter = &worldWaiter{client: c}
	r := c.request
	p := msg.PartitionOf(r.Target, "", w.partitions)
	r.Invocation = msg.NewInvocationID(p, 1<<40, w.requests)
	w.tell(w.owner(p), Input{Kind: InputCommand, Partition: p, Command: msg.Command{Kind: msg.CommandRequest, Request: &r, Waiter: c.waiter}})
}

func (w *world) newRequest(c *worldClient) msg.Request {
	ledger := fmt.Sprint("ledger-", w.random.IntN(6))
	r := msg.Request{Target: msg.Ref{Kind: "ledger", Key: ledger}}
	switch {
	case w.chance(15):
		r.Operation = msg.OperationInspect
	case w.chance(15):
		r.Handler = "read"
	default:
		c.number++
		entry := fmt.Sprintf("%d:%d", c.id, c.number)
		c.possible = ledger + " " + entry
		r.Handler = "append"
		r.Payload.Body, _ = json.Marshal(worldEntry{entry, fmt.Sprint("sink-", w.random.IntN(6))})
		r.Identity.Session, r.Identity.SessionNumber = msg.SessionID{1, byte(c.id)}, c.number
	}
	return r
}

// execute runs a handler.
func (w *world) execute() {
	if len(w.turns) == 0 {
		return
	}
	n := w.random.IntN(len(w.turns))
	t := w.turns[n]
	w.turns = slices.Delete(w.turns, n, n+1)
	o := &msg.Outcome{Run: t.Run}
	var list []string
	if t.State.Exists {
		if err := json.Unmarshal(t.State.Root.Body, &list); err != nil {
			w.fail("%v", err)
		}
	}
	m := t.Message
	switch m.Handler {
	case "append":
		var e worldEntry
		if err := json.Unmarshal(m.Payload.Body, &e); err != nil {
			w.fail("%v", err)
		}
		list = append(list, e.Entry)
		o.Sends = []msg.Outgoing{{Target: msg.Ref{Kind: "sink", Key: e.Sink}, Handler: "count", Payload: msg.Payload{Body: []byte(e.Entry)}}}
	case "count":
		list = append(list, string(m.Payload.Body))
	}
	body, _ := json.Marshal(list)
	if o.Output.Body = body; t.Mode == msg.ModeUpdate {
		o.Root = &msg.Payload{Body: body}
	}
	if t.Direct {
		w.answer(w.owner(t.Partition), &Answer{t.Waiter, t.Answer(o)})
		return
	}
	w.tell(w.owner(t.Partition), Input{Kind: InputCommand, Partition: t.Partition, Command: t.Ended(o)})
}

// step runs one random step.
func (w *world) step(crashes int) {
	w.load()
	switch n := w.random.IntN(1000); {
	case n < crashes:
		w.crash()
	case n < 300:
		w.turn(w.random.IntN(len(w.loops)))
	case n < 500:
		w.act(w.clients[w.random.IntN(len(w.clients))])
	case n < 700:
		w.execute()
	case n < 800:
		w.write()
	case n < 900:
		w.saveRows()
	case n < 960:
		w.now += msg.Time(w.random.Int64N(int64(4 * time.Millisecond)))
	case n < 962:
		w.changeTasks(w.random.IntN(len(w.loops)))
	case n < 965:
		w.now += msg.Time(w.random.Int64N(int64(3 * time.Second)))
	case n < 970:
		w.full = !w.full
	case n < 990:
		w.loops[w.random.IntN(len(w.loops))].grown += 1 << 40 // enough for a publication
	default:
		w.tell(w.random.IntN(len(w.loops)), Input{Kind: InputFlush})
	}
}

// quiet runs the world until all requests have ended.
func (w *world) quiet() {
	w.full = false
	for n := 0; !w.atRest(); n++ {
		if n > 20_000 {
			w.fail("the world does not come to rest")
		}
		for i := range w.loops {
			w.turn(i)
		}
		w.execute()
		w.write()
		w.load()
		w.saveRows()
		for _, c := range w.clients {
			if c.request.Target.Kind != "" {
				w.act(c)
			}
		}
		w.now += msg.Time(5 * time.Millisecond)
	}
}

func (w *world) atRest() bool {
	for _, c := range w.clients {
		if c.request.Target.Kind != "" {
			return false
		}
	}
	for i, l := range w.loops {
		if len(w.boxes[i]) > 0 || !l.Idle(w.now) {
			return false
		}
	}
	return w.committer.Empty() && len(w.turns) == 0 && len(w.rows.batches) == 0
}

// check compares the entities with the replies that clients got.
func (w *world) check() {
	for step, t := range w.tasks {
		if !t.interrupted {
			w.fail("activity %d never begins", step)
		}
	}
	entries, counted := map[string]int{}, map[string]int{}
	for key := range 6 {
		for _, e := range w.stateOf("ledger", fmt.Sprint("ledger-", key)) {
			entries[fmt.Sprintf("ledger-%d %s", key, e)]++
			counted[e]--
		}
		for _, e := range w.stateOf("sink", fmt.Sprint("sink-", key)) {
			counted[e]++
		}
	}
	for _, c := range w.clients {
		for _, e := range c.acked {
			if entries[e] != 1 {
				w.fail("entry %q was acknowledged, and is in its ledger %d times", e, entries[e])
			}
			delete(entries, e)
		}
	}
	for e, n := range entries {
		w.fail("entry %q was not acknowledged, and is in its ledger %d times", e, n)
	}
	for e, n := range counted {
		if n != 0 {
			w.fail("entry %q is in its sink %d times more often than in its ledger", e, n)
		}
	}
}

// stateOf returns the list in an entity.
func (w *world) stateOf(kind, key string) (list []string) {
	ref := msg.Ref{Kind: kind, Key: key}
	p := msg.PartitionOf(ref, "", w.partitions)
	waiter := &worldWaiter{}
	w.tell(w.owner(p), Input{Kind: InputCommand, Partition: p, Command: msg.Command{Kind: msg.CommandRequest, Waiter: waiter,
		Request: &msg.Request{Operation: msg.OperationInspect, Target: ref}}})
	w.quiet()
	if s := waiter.state; s != nil {
		_ = json.Unmarshal(s.Root.Body, &list)
	}
	return list
}

// run runs a history and returns the first violation.
func (w *world) run(steps, crashes int) (violation string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case worldFailure:
			violation = string(r)
		default:
			panic(r)
		}
	}()
	for range steps {
		w.step(crashes)
	}
	w.quiet()
	w.check()
	w.crash() // the state has to survive another start
	w.quiet()
	w.check()
	return ""
}
