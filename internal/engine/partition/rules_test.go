package partition

// Goal: test each rule of a loop by itself, so that a failure names the broken rule.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// bench is a loop on a committer, which tests drive step by step.
type bench struct {
	t         *testing.T
	loop      *Loop
	committer *Committer
	room      bool
	key       string // of the ledger
	now       msg.Time
	turns     []*msg.Turn
	tasks     []msg.StepNumber      // from Output.Tasks
	interrupt []msg.StepNumber      // from Output.Interrupts
	departed  []Routed              // from Output.Departing
	answers   map[string]*msg.Reply // by name of the request; nil: none yet
	requests  uint64
}

type benchWaiter struct{ name string }

func (benchWaiter) Answer(msg.Reply) { panic("only the test answers") }

type benchBuffer struct{ b *bench }

func (o benchBuffer) Reserve(n int) bool                { return o.b.room && o.b.committer.Reserve(n) }
func (o benchBuffer) Want(position msg.Position, n int) { o.b.committer.Want(position, n) }
func (o benchBuffer) Frame() msg.FrameNumber            { return o.b.committer.Frame() }
func (o benchBuffer) Append(now msg.Time, record []byte) msg.Position {
	return o.b.committer.Append(now, record)
}

// newPartition returns an empty partition whose rows never leave memory.
func newPartition(t *testing.T, id msg.Partition, partitions int) Recovered {
	p := engine.New(engine.Config{Partition: id, Partitions: partitions, Kinds: worldKinds, Rows: engine.Rows{Source: new(rows.Memory)}})
	if err := p.Open(); err != nil {
		t.Fatal(err)
	}
	return Recovered{ID: id, Engine: p}
}

func newBench(t *testing.T, partitions int) *bench {
	b := &bench{t: t, room: true, key: "k", now: noon, answers: map[string]*msg.Reply{}, committer: NewCommitter(1, host.Frame{}, 1<<20)}
	var owned []Recovered
	for p := range partitions {
		owned = append(owned, newPartition(t, msg.Partition(p), partitions))
	}
	b.loop = New(Config{Buffer: benchBuffer{b}, CheckpointBytes: 1 << 40}, partitions, owned)
	b.take(b.loop.Recover(b.now, 1, nil))
	return b
}

// take notes an output.
func (b *bench) take(o *Output) *Output {
	b.turns = append(b.turns, o.Turns...)
	b.departed = append(b.departed, o.Departing...)
	for _, task := range o.Tasks {
		b.tasks = append(b.tasks, task.Task.Step)
	}
	for _, task := range o.Interrupts {
		b.interrupt = append(b.interrupt, task.Task.Step)
	}
	for _, a := range o.Answers {
		name := a.Waiter.(benchWaiter).name
		if b.answers[name] != nil {
			b.t.Fatalf("%s was answered twice", name)
		}
		b.answers[name] = &a.Reply
	}
	return o
}

func (b *bench) turn(inputs ...Input) *Output {
	for _, in := range inputs {
		b.loop.Push(in)
	}
	return b.take(b.loop.Turn(b.now, 100))
}

func (b *bench) input(c msg.Command) Input { return Input{Kind: InputCommand, Command: c} }

// request returns the input for a request. The name identifies its reply.
func (b *bench) request(name, handler, entry string) Input {
	b.requests++
	b.answers[name] = nil
	body, _ := json.Marshal(worldEntry{entry, "sink"})
	return b.input(msg.Command{Kind: msg.CommandRequest, Waiter: benchWaiter{name}, Request: &msg.Request{
		Target: msg.Ref{Kind: "ledger", Key: b.key}, Handler: handler, Payload: msg.Payload{Body: body},
		Invocation: msg.NewInvocationID(0, 1<<40, b.requests),
	}})
}

// finish returns the input for the end of the oldest turn, with a new state.
func (b *bench) finish(state string) Input {
	b.t.Helper()
	if len(b.turns) == 0 {
		b.t.Fatal("no turn runs")
	}
	turn := b.turns[0]
	b.turns = b.turns[1:]
	o := &msg.Outcome{Run: turn.Run, Output: msg.Payload{Body: []byte(state)}}
	if turn.Mode == msg.ModeUpdate {
		o.Root = &msg.Payload{Body: []byte(state)}
	}
	return b.input(turn.Ended(o))
}

// update runs an update, whose record is not durable yet.
func (b *bench) update(name, state string) *Output {
	b.turn(b.request(name, "append", name))
	return b.turn(b.finish(state))
}

// sync makes all records durable.
func (b *bench) sync() {
	b.t.Helper()
	b.now += msg.Time(time.Second)
	for !b.committer.Empty() {
		write(b.t, b.committer, b.now, time.Millisecond)
	}
	b.turn(Input{Kind: InputDurable, Position: b.committer.Stats().Durable})
}

func (b *bench) waits(name string) bool { return b.answers[name] == nil }

func (b *bench) ready() bool {
	ready, _ := b.loop.Ready(b.now)
	return ready
}

func TestReplyIsHeldUntilItsRecordIsDurable(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	if !b.waits("one") {
		t.Fatal("the reply was released before its record was durable")
	}
	b.sync()
	if b.waits("one") || b.answers["one"].Err != nil {
		t.Fatalf("got %+v, want the reply", b.answers["one"])
	}
}

func TestReadIsHeldUntilTheRecordsItSawAreDurable(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	b.turn(b.request("read", "read", ""))
	if b.turns[0].Direct {
		t.Fatal("the read is direct, but a crash can take back the state that it sees")
	}
	o := b.turn(b.finish("[1]"))
	if !b.waits("read") {
		t.Fatal("a read was answered with a state that a crash can take back")
	}
	if !o.Appended {
		t.Error("the committer does not learn that a reply waits for the record")
	}
	b.sync()
	if b.waits("read") {
		t.Fatal("the read was not answered")
	}
	b.turn(b.request("again", "read", ""))
	if !b.turns[0].Direct {
		t.Fatal("the read is not direct, though its state is durable")
	}
	b.turn(b.finish("[1]"))
	if b.waits("again") {
		t.Fatal("a read of a durable state had to wait")
	}
}

// effect gives the loop an effect of its first partition, which concerns an activity and
// depends on a record.
func (b *bench) effect(kind msg.EffectKind, index msg.Index, step msg.StepNumber) *Output {
	b.loop.out.reset()
	b.loop.step.Reset()
	b.loop.step.Effects = append(b.loop.step.Effects, msg.Effect{Kind: kind, Index: index, Task: taskOf(step)})
	b.loop.finishStep(b.loop.owned[0], b.now, 0)
	return b.take(&b.loop.out)
}

func taskOf(step msg.StepNumber) *msg.TaskRun {
	return &msg.TaskRun{Target: msg.Ref{Kind: "order", Key: "o"}, Task: msg.Task{Run: 1, Step: step, Attempt: 1}}
}

// newest returns the index of the last record of the first partition.
func (b *bench) newest() msg.Index { return b.loop.owned[0].engine.Index() }

func (b *bench) wantTasks(begun, interrupted []msg.StepNumber) {
	b.t.Helper()
	if !slices.Equal(b.tasks, begun) || !slices.Equal(b.interrupt, interrupted) {
		b.t.Fatalf("got activities %v begun and %v interrupted, want %v and %v", b.tasks, b.interrupt, begun, interrupted)
	}
}

func TestActivityIsHeldUntilItsRecordIsDurable(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	wanted := b.committer.wanted
	if o := b.effect(msg.EffectPerform, b.newest(), 7); !o.Appended || b.committer.wanted != wanted+1 {
		t.Errorf("%d effects wait for the record, want the activity and the reply", b.committer.wanted)
	}
	b.turn(Input{Kind: InputNudge})
	b.wantTasks(nil, nil)
	if got := b.loop.Stats().HeldTasks; got != 1 || b.loop.Idle(b.now) {
		t.Errorf("got %d held activities, idle %v; want 1, false", got, b.loop.Idle(b.now))
	}
	b.sync()
	b.wantTasks([]msg.StepNumber{7}, nil)
	if got := b.loop.Stats().HeldTasks; got != 0 || !b.loop.Idle(b.now) {
		t.Errorf("got %d held activities, idle %v; want 0, true", got, b.loop.Idle(b.now))
	}
	// The next record is not durable, but the record of this activity is.
	durable := b.newest()
	b.update("two", "[2]")
	b.effect(msg.EffectPerform, durable, 8)
	b.wantTasks([]msg.StepNumber{7, 8}, nil)
}

func TestHeldActivitiesBeginInOrderWhenTheirRecordsAreDurable(t *testing.T) {
	b := newBench(t, 1)
	for step := range msg.StepNumber(4) {
		b.key = fmt.Sprint(step)
		b.update(b.key, "[1]")
		b.effect(msg.EffectPerform, b.newest(), step)
	}
	second := b.loop.pending.At(1).position
	b.turn(Input{Kind: InputDurable, Position: second})
	b.wantTasks([]msg.StepNumber{0, 1}, nil)
	b.sync()
	b.wantTasks([]msg.StepNumber{0, 1, 2, 3}, nil)
}

func TestInterruptedActivityNeverBeginsIfItWasHeld(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	for step := range msg.StepNumber(3) {
		b.effect(msg.EffectPerform, b.newest(), step)
	}
	b.effect(msg.EffectInterrupt, 0, 1)
	b.wantTasks(nil, []msg.StepNumber{1})
	b.sync()
	b.wantTasks([]msg.StepNumber{0, 2}, []msg.StepNumber{1})
	if o := b.effect(msg.EffectInterrupt, 0, 2); o.Appended {
		t.Error("the committer has to sync, but no effect waits")
	}
	b.wantTasks([]msg.StepNumber{0, 2}, []msg.StepNumber{1, 2})
}

func TestAfterAFailedWriteNoActivityBegins(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	b.effect(msg.EffectPerform, b.newest(), 7)
	b.turn(Input{Kind: InputPoisoned, Err: errors.New("the disk is gone")})
	b.turn(Input{Kind: InputDurable, Position: b.committer.Stats().Appended}, Input{Kind: InputNudge})
	b.wantTasks(nil, nil)
	if got := b.loop.Stats().HeldTasks; got != 0 {
		t.Errorf("%d activities are held, but their records cannot become durable", got)
	}
}

func TestAfterAFailedWriteEveryRequestIsUnavailable(t *testing.T) {
	b := newBench(t, 1)
	b.update("held", "[1]")
	b.turn(b.request("running", "append", "2"))
	b.turn(Input{Kind: InputPoisoned, Err: errors.New("the disk is gone")}, b.request("late", "append", "3"), b.request("later", "read", ""))
	for _, name := range []string{"held", "late", "later"} {
		reply := b.answers[name]
		if reply == nil || reply.Err == nil || reply.Err.Code != msg.CodeUnavailable || !strings.Contains(reply.Err.Message, "the disk is gone") {
			t.Errorf("%s: got %+v, want unavailable with the reason", name, reply)
		}
	}
	appended := b.committer.Stats().Appended
	b.now += msg.Time(time.Hour)
	o := b.turn(b.finish("[2]"), Input{Kind: InputDurable, Position: appended}, Input{Kind: InputNudge}, Input{Kind: InputFlush})
	if !b.waits("running") || len(o.Routed)+len(o.Turns)+len(o.Batches) > 0 {
		t.Errorf("got %+v after the log has failed, want no output", o)
	}
	if got := b.committer.Stats().Appended; got != appended {
		t.Errorf("%d records were appended after the log had failed", got-appended)
	}
	if ready, wait := b.loop.Ready(b.now); ready || wait != 0 {
		t.Errorf("got ready %v, wait %v after the log has failed, want neither", ready, wait)
	}
}

func TestFullBufferHoldsBackOnlyCommands(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	b.room = false
	if o := b.turn(b.request("two", "append", "2")); len(o.Turns) > 0 {
		t.Fatal("a command was processed, and the buffer is full")
	}
	b.now += msg.Time(time.Hour) // a timer is due
	if ready, wait := b.loop.Ready(b.now); ready || wait != 0 {
		t.Fatalf("got ready %v, wait %v: only a durable frame makes room", ready, wait)
	}
	b.sync()
	if b.waits("one") {
		t.Fatal("the full buffer holds back a durable reply")
	}
	b.room = true
	if !b.ready() {
		t.Fatal("the buffer has room, and the loop is not ready")
	}
	if b.turn(); len(b.turns) == 0 {
		t.Fatal("the command was not processed")
	}
}

func TestReadyReturnsTheTimeUntilTheNextTurn(t *testing.T) {
	b := newBench(t, 2)
	if ready, wait := b.loop.Ready(b.now); ready || wait != 0 {
		t.Fatalf("got ready %v, wait %v, want neither", ready, wait)
	}
	// A record of its own acknowledges the message to the sink, after a delay.
	b.turn(b.request("one", "append", "1"))
	in := b.finish("[1]")
	in.Command.Outcome.Sends = []msg.Outgoing{{Target: msg.Ref{Kind: "sink", Key: sinkOf(1)}, Handler: "count"}}
	b.turn(in)
	b.turn()
	counted := b.finish("[1]")
	counted.Partition = 1
	b.turn(counted)
	b.turn()
	ready, wait := b.loop.Ready(b.now)
	if ready || wait <= 0 {
		t.Fatalf("got ready %v, wait %v, want a time", ready, wait)
	}
	b.now += msg.Time(wait)
	if !b.ready() {
		t.Fatal("the time has passed, and the loop is not ready")
	}
	before := b.committer.Stats().Appended
	b.turn()
	if b.committer.Stats().Appended == before {
		t.Fatal("no record was appended when the time had passed")
	}
	b.sync()
	if !b.loop.Idle(b.now) {
		t.Fatal("the loop has no work, and is not idle")
	}
}

// sinkOf returns the key of a sink in one of two partitions.
func sinkOf(p msg.Partition) string {
	for n := 0; ; n++ {
		if name := fmt.Sprint("sink-", n); msg.PartitionOf(msg.Ref{Kind: "sink", Key: name}, "", 2) == p {
			return name
		}
	}
}

// TestMessagesToOtherGroupsAreHeldUntilTheirRecordsAreDurable: after a crash, this group may
// give the number of a lost message to another one, which the receiver would ignore.
func TestMessagesToOtherGroupsAreHeldUntilTheirRecordsAreDurable(t *testing.T) {
	b := newBench(t, 1)
	b.loop = New(Config{Buffer: benchBuffer{b}, CheckpointBytes: 1 << 40, Foreign: func(p msg.Partition) bool { return p == 1 }}, 2,
		[]Recovered{newPartition(t, 0, 2)})
	b.turn(b.request("one", "append", "1"))
	in := b.finish("[1]")
	in.Command.Outcome.Sends = []msg.Outgoing{{Target: msg.Ref{Kind: "sink", Key: sinkOf(1)}, Handler: "count"}}
	if out := b.turn(in); len(b.departed)+len(out.Routed) > 0 || !out.Appended || b.loop.Idle(b.now) {
		t.Errorf("before the record is durable: got %+v and %+v, want a held message", b.departed, out.Routed)
	}
	b.sync()
	if len(b.departed) != 1 || b.departed[0].Partition != 1 {
		t.Errorf("after the record is durable: got %+v, want one message to partition 1", b.departed)
	}
}

func TestCommandsForOtherLoopsAreRoutedWithTheirCause(t *testing.T) {
	b := newBench(t, 1)
	// A loop that owns the first of two partitions.
	b.loop = New(Config{Buffer: benchBuffer{b}, CheckpointBytes: 1 << 40}, 2, []Recovered{newPartition(t, 0, 2)})
	b.turn(b.request("one", "append", "1"))
	in := b.finish("[1]")
	in.Command.Outcome.Sends = []msg.Outgoing{{Target: msg.Ref{Kind: "sink", Key: sinkOf(1)}, Handler: "count"}}
	o := b.turn(in)
	if len(o.Routed) != 1 || o.Routed[0].Partition != 1 || o.Routed[0].Cause != b.committer.Stats().Appended || !o.Appended {
		t.Fatalf("got %+v, want one message to partition 1, caused by the record at %d", o.Routed, b.committer.Stats().Appended)
	}
	if b.loop.Owns(1) || !b.loop.Owns(0) {
		t.Fatal("the loop owns the wrong partitions")
	}
}

func TestEachRequestForAPublicationLeavesOnceWithItsReason(t *testing.T) {
	b := newBench(t, 2)
	for kind, want := range map[InputKind]Reason{InputCheckpoint: ReasonGrowth, InputSweep: ReasonRoom, InputFlush: ReasonFlush} {
		if o := b.turn(Input{Kind: kind}); o.Publish != want || o.Flushed {
			t.Errorf("input %d: got the reason %d and flushed %v, want %d and no end of a flush", kind, o.Publish, o.Flushed, want)
		}
		if b.ready() || b.turn().Publish != 0 {
			t.Errorf("input %d: the loop asks again", kind)
		}
	}
}

func TestFlushEndsAlsoIfItsPublicationFails(t *testing.T) {
	for _, err := range []error{nil, host.ErrFull} {
		b := newBench(t, 1)
		b.turn(Input{Kind: InputFlush})
		if o := b.turn(Input{Kind: InputPublished, Err: err}); !o.Flushed || b.ready() {
			t.Errorf("after the result %v: got flushed %v and ready %v, want an idle loop that has flushed", err, o.Flushed, b.ready())
		}
	}
}

func TestLoopAsksForAPublicationEachTimeTheLogHasGrown(t *testing.T) {
	const growth = 20_000 // too little for a batch, which the bench would not write
	b := newBench(t, 1)
	b.loop.config.CheckpointBytes = growth

	var requests uint64
	for n := 0; b.loop.Stats().RecordBytes < 5*growth; n++ {
		state := `["` + strings.Repeat(string(rune('a'+n%26)), 1800) + `"]`
		if b.update(fmt.Sprint(n), state).Publish == ReasonGrowth {
			requests++
		}
	}
	if requests < 4 || requests > 6 {
		t.Errorf("got %d requests after %d bytes of records, want about one for each %d", requests, b.loop.Stats().RecordBytes, growth)
	}
}

func TestStatsOfLoopsAddUp(t *testing.T) {
	one := Stats{Steps: 1, Records: 2, RecordBytes: 3, Held: 4, Pending: 5, Inputs: 6, Checkpoints: 7, CheckpointFailures: 8, HeldTasks: 10}
	want := Stats{Steps: 2, Records: 4, RecordBytes: 6, Held: 8, Pending: 10, Inputs: 12, Checkpoints: 14, CheckpointFailures: 16, HeldTasks: 20}
	if got := one.Add(one); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	b := newBench(t, 1)
	b.update("one", "[1]")
	if s := b.loop.Stats(); s.Held != 1 || s.Pending != 1 || s.Records != 1 || s.Steps != 2 {
		t.Errorf("got %+v, want one held reply, and one record of two steps", s)
	}
	if s := b.loop.PartitionStats(); s.Turns != 1 || s.Entities != 1 {
		t.Errorf("got %+v, want one turn of one entity", s)
	}
}

func TestEachPartitionBelongsToOneLoop(t *testing.T) {
	all := make([]Recovered, 7)
	for p := range all {
		all[p] = Recovered{ID: msg.Partition(p), Engine: engine.New(engine.Config{Partition: msg.Partition(p), Partitions: len(all)})}
	}
	loops := NewLoops(Config{CheckpointBytes: 3 << 30}, 3, len(all), all)
	for p := range msg.Partition(len(all)) {
		owners := 0
		for _, l := range loops {
			if l.Owns(p) {
				owners++
			}
		}
		if owners != 1 {
			t.Errorf("partition %d belongs to %d loops", p, owners)
		}
	}
	if got := loops[2].config.CheckpointBytes; got != 1<<30 {
		t.Errorf("one of three loops has %d bytes of log, want a third", got)
	}
}
