package driver_test

// Goal: loops and committer keep their invariants on goroutines, and all goroutines
// end. Method: production loops on a host in memory, with handlers that the tests run,
// under the race detector.

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/driver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const partitions = 6

var kinds = []msg.Kind{{Name: "counter", Handlers: []msg.Handler{{Name: "add", Mode: msg.ModeUpdate}}}}

// rig is a driver with its host and its handlers.
type rig struct {
	*driver.Driver
	store  *memory.Store
	buffer *driver.Buffer
	failed chan error
	now    func() msg.Time
	log    func(host.Log) host.Log
	took   func(loop int)
	last   atomic.Uint64
	apart  sync.WaitGroup // calls of Drive, on goroutines of their own
	drive  bool           // outcomes go through Drive, not Command
}

// run starts the rig. The caller may set fields before.
func (r *rig) run(t *testing.T, loops int) {
	t.Helper()
	r.Driver = driver.New(r.configure(t, loops))
	r.Start()
}

func (r *rig) configure(t *testing.T, loops int) driver.Config {
	t.Helper()
	r.store = memory.New(memory.Config{Identity: host.Identity{Partitions: partitions}})
	h, err := r.store.Open()
	if err != nil {
		t.Fatal(err)
	}
	epoch, last, err := h.Log().Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r.failed = make(chan error, 1)
	r.buffer = driver.NewBuffer(partition.NewCommitter(epoch, last, 1<<20))
	if r.now == nil {
		r.now = func() msg.Time { return msg.TimeOf(time.Now()) }
	}
	c := driver.Config{
		Partitions: partitions, Buffer: r.buffer, Log: h.Log(), Now: r.now, Take: r.take,
		Failed: func(err error) {
			for range 1000 {
				runtime.Gosched() // so that a request could get the error now
			}
			r.failed <- err
		},
	}
	if r.log != nil {
		c.Log = r.log(c.Log)
	}
	for i := range loops {
		var owned []partition.Recovered
		for p := i; p < partitions; p += loops {
			owned = append(owned, partition.Recovered{ID: msg.Partition(p), Engine: engine.New(engine.Config{
				Partition: msg.Partition(p), Partitions: partitions, Kinds: kinds})})
		}
		l := partition.New(partition.Config{Buffer: r.buffer, CheckpointBytes: 1 << 40}, partitions, owned)
		c.Loops = append(c.Loops, l)
		c.First = append(c.First, l.Recover(r.now(), epoch, nil))
	}
	return c
}

// take runs handlers at once. Each appends a byte to the state of its entity, and sends
// the rest of its payload to the next one.
func (r *rig) take(loop int, o *partition.Output) {
	for _, t := range o.Turns {
		hops := t.Message.Payload.Body
		out := &msg.Outcome{Run: t.Run, Root: &msg.Payload{Body: append(t.State.Root.Body[:len(t.State.Root.Body):len(t.State.Root.Body)], 'x')}}
		if len(hops) > 0 {
			out.Tail = &msg.Outgoing{Target: msg.Ref{Kind: "counter", Key: fmt.Sprint("hop-", len(hops))}, Handler: "add", Payload: msg.Payload{Body: hops[1:]}}
		}
		ended := t.Ended(out)
		if r.drive {
			r.apart.Go(func() { r.Drive(t.Partition, ended) })
			continue
		}
		r.Command(t.Partition, ended)
	}
	if r.took != nil {
		r.took(loop)
	}
}

type waiter chan msg.Reply

func (w waiter) Answer(r msg.Reply) { w <- r }

// add calls an update that goes through a number of other entities.
func (r *rig) add(key string, hops int) msg.Reply {
	target := msg.Ref{Kind: "counter", Key: key}
	p := msg.PartitionOf(target, "", partitions)
	w := make(waiter, 1)
	r.Command(p, msg.Command{Kind: msg.CommandRequest, Waiter: w, Request: &msg.Request{
		Target: target, Handler: "add", Payload: msg.Payload{Body: make([]byte, hops)},
		Invocation: msg.NewInvocationID(p, 1<<40, r.last.Add(1)),
	}})
	return <-w
}

func TestEveryRequestIsAnsweredOnceItIsDurable(t *testing.T) {
	for n, loops := range []int{1, 3, 1, 3} {
		var r rig
		r.drive = n >= 2
		r.run(t, loops)
		var wait sync.WaitGroup
		for n := range 16 {
			wait.Go(func() {
				for range 20 {
					if reply := r.add(fmt.Sprint("key-", n), n%4); reply.Err != nil {
						t.Error(reply.Err)
					}
				}
			})
		}
		wait.Wait()
		var stats partition.CommitterStats
		r.buffer.With(func(c *partition.Committer) { stats = c.Stats() })
		if stats.Frames == 0 || stats.Durable == 0 || stats.SyncSeconds <= 0 {
			t.Errorf("got %+v, want durable frames", stats)
		}
		r.Stop()
		r.apart.Wait()
	}
}

// TestNoTurnRunsAfterStop sends a command after Stop.
func TestNoTurnRunsAfterStop(t *testing.T) {
	var r rig
	turns := 0 // without a lock: the race detector finds a turn that outlasts Stop
	r.took, r.drive = func(int) { turns++ }, true
	r.run(t, 1)
	for n := range 50 {
		r.add(fmt.Sprint("key-", n), 3)
	}
	r.Stop()
	before := turns
	r.Drive(0, msg.Command{Kind: msg.CommandTick})
	r.apart.Wait()
	if turns != before {
		t.Errorf("%d turns after the driver was stopped", turns-before)
	}
}

func TestFailedWriteIsReportedOnceAndFailsAllRequests(t *testing.T) {
	var r rig
	r.run(t, 2)
	cause := errors.New("the cable is out")
	r.store.FailAppend(cause, false)
	if reply := r.add("a", 0); reply.Err == nil || reply.Err.Code != msg.CodeUnavailable {
		t.Errorf("got %+v, want unavailable", reply)
	}
	if len(r.failed) != 1 {
		t.Error("a request got the error before Failed had returned")
	}
	if err := <-r.failed; !errors.Is(err, host.ErrPoisoned) || !errors.Is(err, cause) {
		t.Errorf("got %v, want ErrPoisoned because %v", err, cause)
	}
	for _, key := range []string{"a", "b", "c", "d"} {
		if reply := r.add(key, 0); reply.Err == nil || reply.Err.Code != msg.CodeUnavailable {
			t.Errorf("got %+v after the log has failed, want unavailable", reply)
		}
	}
	r.Stop()
	select {
	case err := <-r.failed:
		t.Errorf("got another error: %v", err)
	default:
	}
}

func TestStopEndsBusyLoops(t *testing.T) {
	var r rig
	busy := make(chan struct{}, 1000)
	r.took = func(loop int) {
		r.Tell(loop, partition.Input{Kind: partition.InputNudge})
		select {
		case busy <- struct{}{}:
		default:
		}
	}
	ready := make(chan struct{})
	first := r.took
	r.took = func(loop int) { <-ready; first(loop) }
	r.run(t, 2)
	close(ready)
	for range 100 {
		<-busy
	}
	ended := make(chan struct{})
	go func() {
		r.Stop()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(10 * time.Second):
		t.Fatal("Stop does not return")
	}
}

// sealing is a log that reports calls of Seal.
type sealing struct {
	host.Log
	sealed chan struct{}
	err    error
}

func (s sealing) Seal() error {
	s.sealed <- struct{}{}
	return s.err
}

// hurry returns a clock that moves by a second in each call.
func hurry() func() msg.Time {
	var looks atomic.Int64
	return func() msg.Time { return msg.Time(looks.Add(1)) * msg.Time(time.Second) }
}

func TestIdleLogIsSealed(t *testing.T) {
	sealed := make(chan struct{}, 10)
	r := rig{now: hurry(), log: func(l host.Log) host.Log { return sealing{l, sealed, nil} }}
	r.run(t, 1)
	for range 3 {
		r.add("a", 0)
		<-sealed
	}
	r.Stop()
	if len(sealed) > 0 {
		t.Error("a sealed log was sealed again")
	}
}

func TestFailedSealFailsTheLog(t *testing.T) {
	sealed := make(chan struct{}, 10)
	r := rig{now: hurry(), log: func(l host.Log) host.Log { return sealing{l, sealed, host.ErrPoisoned} }}
	r.run(t, 1)
	r.add("a", 0)
	if err := <-r.failed; !errors.Is(err, host.ErrPoisoned) {
		t.Errorf("got %v, want ErrPoisoned", err)
	}
	r.Stop()
}

// TestFirstOutputComesBeforeADrivenTurn: a turn overwrites the output of its loop. In a cluster,
// a read can end before the loop's goroutine has begun.
func TestFirstOutputComesBeforeADrivenTurn(t *testing.T) {
	c := new(rig).configure(t, 1)
	c.First[0].Tasks = append(c.First[0].Tasks, &msg.TaskRun{})
	tasks := 0
	c.Take = func(_ int, o *partition.Output) { tasks += len(o.Tasks) }
	d := driver.New(c)
	d.Drive(0, msg.Command{Kind: msg.CommandTick})
	d.Start()
	d.Stop()
	if tasks != 1 {
		t.Errorf("the recovered activity was started %d times, want 1", tasks)
	}
}

func TestBufferReservesExactlyTheRoomOfItsCommitter(t *testing.T) {
	c := partition.NewCommitter(1, host.Frame{}, 1<<20)
	b := driver.NewBuffer(c)
	add := func() { b.Want(b.Append(1, make([]byte, 100)), 1) }
	for n, step := range []func(){func() {}, add, add, func() { c.Next(1) }, add} {
		step()
		if room := c.Room(); !b.Reserve(room) || b.Reserve(room+1) {
			t.Errorf("after step %d, the largest reservation is not %d bytes", n, room)
		}
	}
}
