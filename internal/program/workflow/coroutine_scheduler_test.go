package workflow

import (
	"context"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func newScheduler(t *testing.T) *scheduler {
	s := &scheduler{stacks: new(stacks)}
	t.Cleanup(func() {
		s.discard()
		s.unwind()
		s.stacks.trim(0)
	})
	return s
}

func runEntry(s *scheduler) {
	s.begin()
	for !s.suspended {
		if s.runNext() == nil {
			return
		}
	}
}

func TestSuspendedCoroutineContinuesFirstAndAWokenOneWaitsForTheNextRound(t *testing.T) {
	s := newScheduler(t)
	order := ""
	early := s.spawn(func() {
		order += "a"
		s.current.block()
		order += "A"
	})
	s.spawn(func() {
		order += "b"
		early.wake()
		s.suspend()
		order += "B"
	})
	s.spawn(func() { order += "c" })
	s.spawnFirst(func() { order += "0" })
	runEntry(s)
	order += "|"
	runEntry(s)
	if want := "0ab|BcA"; order != want {
		t.Errorf("got %s, want %s", order, want)
	}
}

func TestBrokenCoroutineIsHeldWithItsPanic(t *testing.T) {
	s := newScheduler(t)
	if c := s.runNow(func() { panic("broken") }); !c.held || c.crash.text != "broken" {
		t.Errorf("after a panic: got %+v", c)
	}
	if c := s.runNow(runtime.Goexit); !c.held || c.crash != nil {
		t.Errorf("after Goexit: got %+v", c)
	}
	s.wakeAll()
	if s.runNext() != nil || s.others() != 0 {
		t.Error("a broken coroutine can still run")
	}
}

func TestRunsShareAStackUntilNoRunIsInMemory(t *testing.T) {
	r, used := New(Config{}), map[*stack]bool{}
	d := &Definition{Run: func(x *Context, _ msg.Payload) (msg.Payload, *msg.Error) {
		if x.Target().Key == "waits" {
			return msg.Payload{}, x.Await(x.Receive("end"))
		}
		used[x.run.strands.current.stack] = true
		return msg.Payload{}, nil
	}}
	turn := func(key string, journal msg.Journal, delivery msg.Delivery) bool {
		return r.Turn(t.Context(), d, &msg.Turn{Run: 1, Previous: 1, Mode: msg.ModeWorkflow, Message: &msg.Message{Target: msg.Ref{Key: key}},
			Workflow: &msg.Workflow{Run: 1}, State: msg.Snapshot{Fields: journal}, Deliveries: []msg.Delivery{delivery}}).Ended
	}
	for _, key := range []string{"waits", "a", "b", "c"} {
		turn(key, nil, msg.Delivery{Kind: msg.DeliveryStart})
	}
	if len(used) != 1 {
		t.Errorf("three runs in a row used %d stacks, want 1", len(used))
	}
	if !turn("waits", msg.Journal{nil}, msg.Delivery{Kind: msg.DeliverySignal, Name: "end"}) || len(r.stacks.idle) > 0 {
		t.Errorf("got %d idle stacks and %+v, want none after the last run", len(r.stacks.idle), r.Stats())
	}
}

func TestCoroutineThatWakesItselfAndReturnsRunsOnce(t *testing.T) {
	runtime := New(Config{})
	defer runtime.Evict()
	r, count := &run{strands: scheduler{stacks: &runtime.stacks}}, 0
	r.strands.spawn(func() {
		if count++; count == 1 {
			r.strands.current.wake()
		}
	})
	if r.proceed(); count != 1 {
		t.Errorf("it ran %d times, want 1", count)
	}
}

func TestServerKeepsIdleStacksUntilEvict(t *testing.T) {
	r := New(Config{})
	d := &Definition{Run: func(*Context, msg.Payload) (msg.Payload, *msg.Error) { return msg.Payload{}, nil }}
	idleAfterRun := func() int {
		r.Turn(t.Context(), d, &msg.Turn{Run: 1, Mode: msg.ModeWorkflow, Message: &msg.Message{},
			Workflow: &msg.Workflow{Run: 1}, Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart}}})
		return len(r.stacks.idle)
	}
	r.Bound(1 << 20)
	if first, second := idleAfterRun(), idleAfterRun(); first != 1 || second != 1 {
		t.Errorf("got %d and then %d idle stacks, want 1", first, second)
	}
	r.Evict()
	if left, late := len(r.stacks.idle), idleAfterRun(); left != 0 || late != 0 {
		t.Errorf("got %d idle stacks after Evict and %d after a late turn, want none", left, late)
	}
}

func TestPanicOfACoroutineThatHasWokenItselfIsHandledOnce(t *testing.T) {
	var log strings.Builder
	r := New(Config{Logger: func(context.Context) *slog.Logger { return slog.New(slog.NewTextHandler(&log, nil)) }})
	d := &Definition{PanicFails: true, Run: func(x *Context, _ msg.Payload) (msg.Payload, *msg.Error) {
		x.Cleanup(func(x *Context) *msg.Error { return x.Await(x.Receive("never")) })
		x.run.strands.current.wake()
		panic("broken")
	}}
	defer r.Evict()
	o := r.Turn(t.Context(), d, &msg.Turn{Run: 1, Mode: msg.ModeWorkflow, Message: &msg.Message{},
		Workflow: &msg.Workflow{Run: 1}, Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart}}})
	if count := strings.Count(log.String(), "workflow panicked"); count != 1 || o.Ended {
		t.Errorf("got %d reports and ended %v, want one report and a wait in the cleanup", count, o.Ended)
	}
}
