package engine

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// flood drives partitions as fast as possible, without a log: callers use sessions and keys, and
// handlers send to things of all partitions.
type flood struct {
	partitions []*Partition
	queue      fifo.Queue[parcel]
	now        msg.Time
	out        Output
	messages   int
	refs       []msg.Ref
	turns      int
}

func newFlood(partitions, things int) *flood {
	f := &flood{now: startTime}
	for n := range partitions {
		p := New(Config{Partition: msg.Partition(n), Partitions: partitions, Kinds: []msg.Kind{thing("go", "add")},
			Limits: Limits{Retention: time.Second, RetentionMin: time.Second}})
		p.Recover(f.now, 1, nil, &f.out)
		f.partitions = append(f.partitions, p)
	}
	for n := range things {
		f.refs = append(f.refs, ref(fmt.Sprint("thing", n)))
	}
	return f
}

func (f *flood) step(to msg.Partition, c msg.Command) {
	c.Now = f.now
	f.out.Reset()
	f.partitions[to].Step(&c, &f.out)
	for n := range f.out.Effects {
		switch e := &f.out.Effects[n]; e.Kind {
		case msg.EffectDeliver:
			f.messages++
			f.queue.Push(parcel{e.Message.ID.Destination, msg.Command{Kind: msg.CommandDeliver, Message: e.Message}})
		case msg.EffectAck:
			f.queue.Push(parcel{e.Ack.Source, msg.Command{Kind: msg.CommandAck, Ack: e.Ack}})
		case msg.EffectRun:
			f.queue.Push(parcel{to, msg.Command{Kind: msg.CommandOutcome, Outcome: f.outcome(e.Turn)}})
		}
	}
}

// outcome returns the outcome of a turn. The handler "go" sends twenty messages, and delays the
// last one.
func (f *flood) outcome(t *msg.Turn) *msg.Outcome {
	f.turns++
	o := &msg.Outcome{Run: t.Run, Root: &msg.Payload{Body: fmt.Appendf(nil, "%d", f.turns)}, Version: 1}
	if t.Message.Handler != "go" {
		return o
	}
	for n := range 20 {
		o.Sends = append(o.Sends, msg.Outgoing{Target: f.refs[(f.turns*31+n*17)%len(f.refs)], Handler: "add"})
	}
	o.Sends[19].NotBefore = t.Now + msg.Time(10*time.Millisecond)
	o.Remind = []msg.Reminder{{Name: "n", Handler: "add", Due: t.Now + msg.Time(50*time.Millisecond)}}
	return o
}

func (f *flood) drain() {
	for f.queue.Len() > 0 {
		next := f.queue.Pop()
		f.step(next.to, next.command)
	}
	for n, p := range f.partitions {
		if due := p.NextDue(); due > 0 && due <= f.now {
			f.step(msg.Partition(n), msg.Command{Kind: msg.CommandTick})
		}
	}
}

// run sends about this number of messages.
func (f *flood) run(messages int) {
	for n := uint64(1); f.messages < messages; n++ {
		target := f.refs[n%uint64(len(f.refs))]
		to := f.partitions[0].partitionOf(target, "")
		identity := session(byte(n%8), n)
		if n%16 == 0 {
			identity = msg.Identity{IdempotencyKey: fmt.Sprint(n)}
		}
		f.step(to, msg.Command{Kind: msg.CommandRequest, Waiter: &caller{}, Request: &msg.Request{
			Target: target, Handler: "go", Identity: identity, Invocation: msg.NewInvocationID(to, 1<<16, n)}})
		f.now += msg.Time(2 * time.Millisecond)
		f.drain()
	}
	for range 100 {
		f.now += msg.Time(10 * time.Millisecond)
		f.drain()
	}
}

// bookkeeping counts the entries that partitions hold beside entities.
func (f *flood) bookkeeping() (text string, total int) {
	for _, p := range f.partitions {
		gaps, stored, waiting := 0, 0, len(slices.Collect(p.aging.All()))
		for n := range p.channels.Consumed {
			gaps += int(p.channels.Consumed[n].High - p.channels.Consumed[n].Low)
			stored += p.channels.Outboxes[n].Messages.Len() + p.channels.Outboxes[n].Messages.Places()
			waiting += len(p.channels.Inlets[n].Early)
		}
		rest := []int{gaps, stored, waiting, len(p.channels.Acks), p.runs.len(), callers(p), p.queues.waiting,
			p.timers.Len(), p.attempts.Len(), p.deadLetters.Len(), p.answers.Ended.Len, p.answers.Pending.Len,
			len(p.answers.BySession), len(p.answers.ByIdempotency), len(p.answers.ByInvocation), p.inboxes.asleep.Len(), p.inboxes.bytes,
			len(p.instances.byRef)}
		text += fmt.Sprintln(rest)
		for _, n := range rest {
			total += n
		}
	}
	return text, total
}

// TestMillionMessagesLeaveConstantBookkeeping compares lists, tables, timers and the heap after a
// tenth of the messages with those at the end.
func TestMillionMessagesLeaveConstantBookkeeping(t *testing.T) {
	messages := fulltest.Count(50_000, 1_000_000)
	f := newFlood(4, 400)
	f.run(messages / 10)
	_, early := f.bookkeeping()
	earlyHeap := heapBytes()
	f.run(messages)
	text, late := f.bookkeeping()
	lateHeap := heapBytes()
	for _, p := range f.partitions {
		p.verify()
	}
	if late > early*5/4+100 {
		t.Errorf("bookkeeping grew from %d to %d entries, want no growth:\n%s", early, late, text)
	}
	if grown := int64(lateHeap) - int64(earlyHeap); grown > 1<<20 {
		t.Errorf("the heap grew by %d bytes, from %d", grown, earlyHeap)
	}
	for n, p := range f.partitions {
		if s := p.Stats(); s.OutboxMessages+s.Queued+s.Running != 0 {
			t.Errorf("all work has ended, but partition %d has %+v", n, s)
		}
	}
	t.Logf("%d messages, %d turns: %d and then %d entries; heap %d KiB and then %d KiB", f.messages, f.turns, early, late, earlyHeap>>10, lateHeap>>10)
}

func heapBytes() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func TestKeysWithoutAnEntityUseNoMemory(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add", "get"))
	r.program["add"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Err: &msg.Error{Code: "mine", Class: msg.ClassFailed, Message: "m"}}
	}
	r.program["get"] = get
	for n := range 500 {
		key := ref(fmt.Sprint(n))
		r.call(msg.Request{Target: key, Handler: "add"})
		r.call(msg.Request{Target: key, Handler: "get"})
		r.call(msg.Request{Target: key, Operation: msg.OperationDelete})
		r.call(msg.Request{Target: key, Operation: msg.OperationReminders})
	}
	if p := r.partitions[0]; len(p.instances.byRef) != 0 || p.instances.order.Len() != 0 || p.Index() != 0 {
		t.Fatalf("got %d instances, %d in order and %d records, want none", len(p.instances.byRef), p.instances.order.Len(), p.Index())
	}
}

func TestBatchForgetsDeletedEntities(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add")).withRoom()
	r.program["add"] = add
	for n := range 2000 {
		key := ref(fmt.Sprint(n))
		r.stepOnly(0, msg.Command{Kind: msg.CommandRequest, Waiter: &caller{}, Request: &msg.Request{Target: key, Handler: "add", Invocation: msg.InvocationID{1}}})
		run := r.runs[0]
		r.runs = nil
		r.finish(run)
		r.stepOnly(0, msg.Command{Kind: msg.CommandRequest, Waiter: &caller{}, Request: &msg.Request{Target: key, Operation: msg.OperationDelete, Invocation: msg.InvocationID{1}}})
	}
	p := r.partitions[0]
	if len(p.instances.byRef) != 2000 {
		t.Fatalf("got %d tombstones before the batch, want 2000", len(p.instances.byRef))
	}
	r.saveAll()
	r.saveAll() // the first call may only have written an earlier batch
	if len(p.instances.byRef) != 0 || p.instances.order.Len() != 0 {
		t.Fatalf("got %d tombstones after the batch, want none", len(p.instances.byRef))
	}
	r.sameAfterReplay()
}
