package workflow_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: only a turn that makes a wide run wider is given up, and only if memory is short. Method: a memory
// whose limit makes 2,048 steps wide, and whose answers the test sets.

type fakeMemory struct {
	short, exhausted bool
	measurements     int
	running, coming  int
}

func (*fakeMemory) LimitBytes() int64 { return 16 << 20 }

func (m *fakeMemory) IsShortWith(int64) bool {
	m.measurements++
	return m.short
}

func (m *fakeMemory) IsExhausted() bool { return m.exhausted }

func (m *fakeMemory) Attempts() (running, coming int) { return m.running, m.coming }

// fanOut returns a workflow that starts some parts, and then awaits all of them.
func fanOut(count int, start func(*workflow.Context) *workflow.Future) function {
	return func(x *workflow.Context, _ string) (string, *msg.Error) {
		var parts []*workflow.Future
		for range count {
			parts = append(parts, start(x))
		}
		failed, err := x.All(parts)
		if err == nil && failed >= 0 {
			_, err = parts[failed].Outcome()
		}
		return "done", err
	}
}

func startActivity(x *workflow.Context) *workflow.Future { return activity(x, "a") }

func startStrand(x *workflow.Context) *workflow.Future {
	return x.Go(func(x *workflow.Context) *msg.Error { return x.Await(x.Receive("go")) })
}

// startWide runs a workflow until it waits or is parked. A turn has some hundred steps.
func startWide(t *testing.T, m *fakeMemory, fn function) (*served, *workflowtest.Engine, *workflowtest.Instance) {
	s := serve(t, fn)
	s.runtime.WatchMemory(m)
	e := s.engine()
	e.BytesMax = 256 << 10
	i := e.Start("w", "1", "")
	e.Deliver(i, 1)
	finishTurns(e, i)
	return s, e, i
}

func finishTurns(e *workflowtest.Engine, i *workflowtest.Instance) {
	for i.Header.Unfinished && i.Parked == "" {
		group := 0
		if i.AwaitsReply {
			group = len(i.Arrived)
		}
		e.Deliver(i, group)
	}
}

// cancelWide gives a run the cancellation that the engine has for one that is parked.
func cancelWide(e *workflowtest.Engine, i *workflowtest.Instance) {
	i.Parked, i.Header.Cancelling = "", true
	group := 1
	if len(i.Journal) == 0 {
		group = 2
	}
	i.Arrived = slices.Insert(i.Arrived, group-1, msg.Delivery{Kind: msg.DeliveryCancel, Name: msg.WideCancellation})
	e.Deliver(i, group)
}

func TestRunIsParkedOnlyIfItIsWideAndMemoryIsShort(t *testing.T) {
	for name, c := range map[string]struct {
		narrow, wide int
		start        func(*workflow.Context) *workflow.Future
	}{
		"activities":       {2000, 2400, startActivity},
		"large activities": {120, 160, func(x *workflow.Context) *workflow.Future { return activity(x, strings.Repeat("a", 20_000)) }},
		"calls":            {2000, 2400, func(x *workflow.Context) *workflow.Future { return call(x, "a") }},
		"timers":           {8000, 9500, func(x *workflow.Context) *workflow.Future { return in(x, time.Hour) }},
		"strands":          {480, 600, startStrand},
	} {
		t.Run(name, func(t *testing.T) {
			m := &fakeMemory{short: true}
			if _, _, i := startWide(t, m, fanOut(c.narrow, c.start)); i.Parked != "" || m.measurements > 0 {
				t.Errorf("a narrow run: got %q after %d measurements, want neither", i.Parked, m.measurements)
			}
			_, _, i := startWide(t, m, fanOut(c.wide, c.start))
			parked(t, i, " open steps and ", "scopes.md#wait-for-a-condition")

			m = &fakeMemory{}
			if _, _, i := startWide(t, m, fanOut(c.wide, c.start)); i.Parked != "" || m.measurements > 3 {
				t.Errorf("without a shortage: got %q after %d measurements, want no reason and at most 3", i.Parked, m.measurements)
			}
		})
	}
}

func TestOnlyALargeRunWaitsForItsLogBeforeItGrowsFurther(t *testing.T) {
	for count, want := range map[int]bool{200: false, 600: true} {
		s := serve(t, fanOut(count, startActivity))
		s.runtime.WatchMemory(&fakeMemory{})
		e := s.engine()
		if o := s.Turn(t.Context(), e.Next(e.Start("w", "1", ""))); o.Widens != want || len(o.Tasks) != count {
			t.Errorf("got %d activities and a wait for the log: %v, want %d and %v", len(o.Tasks), o.Widens, count, want)
		}
	}
}

// A run keeps its updates, but not its reads, for their dead letters. One list of whole messages took 1,500 bytes for each, in
// blocks for which a process near its limit had no room.
func TestWideRunKeepsLittleOfEachUpdate(t *testing.T) {
	const count, bytesMax = 20_000, 300
	allocated := func(reads bool) int64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		startWide(t, &fakeMemory{}, fanOut(count, func(x *workflow.Context) *workflow.Future {
			return x.Call(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Reads: reads})
		}))
		runtime.ReadMemStats(&after)
		return int64(after.TotalAlloc - before.TotalAlloc)
	}
	if got := (allocated(false) - allocated(true)) / count; got > bytesMax {
		t.Errorf("got %d bytes more for an update than for a read, want at most %d", got, bytesMax)
	}
}

func TestSentActivitiesCountOnlyWhileTheyAreOpen(t *testing.T) {
	for open, wantParked := range map[uint32]bool{0: false, 2000: true} {
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			for {
				for range 500 {
					x.SendActivity("upper", text("a"), func(msg.Time) (msg.Task, error) { return msg.Task{Activity: "upper"}, nil })
				}
				get(x, x.Receive("go"))
			}
		})
		s.runtime.WatchMemory(&fakeMemory{short: true})
		e := s.engine()
		i := e.Start("w", "1", "")
		for range 4 {
			e.Deliver(i, 1)
			e.Signal(i, "go", "")
		}

		turn := e.Next(i)
		turn.OpenTasks = open
		if o := s.Turn(t.Context(), turn); (o.NeededKiB > 0) != wantParked {
			t.Errorf("with %d open activities: got the fault %q, want one: %v", open, o.Fault, wantParked)
		}
	}
}

func TestShortageStopsNeitherTheReplayNorTheResultsOfAWideRun(t *testing.T) {
	m := &fakeMemory{}
	s, e, i := startWide(t, m, fanOut(3000, startActivity))
	m.short, m.exhausted = true, true
	if err := e.Check(i, s); err != nil {
		t.Fatal(err)
	}

	s.runtime.Evict()
	for step := range msg.StepNumber(3000) {
		i.Arrived = append(i.Arrived, msg.Delivery{Kind: msg.DeliveryOutcome, Step: step + 1})
	}
	e.Deliver(i, 1000)
	e.Deliver(i, 2000)
	ended(t, i, "done")
}

func TestRepeatOfAWideTurnReplaysOnlyIfItCanFit(t *testing.T) {
	m := &fakeMemory{short: true}
	s, e, i := startWide(t, m, fanOut(3000, startActivity))
	turn := e.Next(i)
	turn.NeededKiB = s.Turn(t.Context(), turn).NeededKiB

	before := s.runtime.Stats().Executed
	if o := s.Turn(t.Context(), turn); o.NeededKiB == 0 || s.runtime.Stats().Executed != before {
		t.Errorf("in the shortage: got %d KiB after %d replays, want some without a replay", o.NeededKiB, s.runtime.Stats().Executed-before)
	}
	m.short = false
	if o := s.Turn(t.Context(), turn); o.Fault != "" || len(o.Tasks) == 0 {
		t.Errorf("after the shortage: got the fault %q and %d activities, want only activities", o.Fault, len(o.Tasks))
	}
}

func TestCancellationEndsTheLoopOfAWideRunDuringAShortage(t *testing.T) {
	for name, start := range map[string]func(*workflow.Context) *workflow.Future{"activities": startActivity, "strands": startStrand} {
		t.Run(name, func(t *testing.T) {
			var undone string
			s, e, i := startWide(t, &fakeMemory{short: true}, func(x *workflow.Context, _ string) (string, *msg.Error) {
				_, err := fanOut(100_000, start)(x, "")
				get(x.WithoutCancel(), x.Go(func(x *workflow.Context) *msg.Error {
					undone = get(x.WithoutCancel(), call(x.WithoutCancel(), "undo"))
					return nil
				}))
				return "", err
			})
			parked(t, i, "cancel the run")

			e.Before = s.runtime.Evict
			open := len(i.Tasks)
			cancelWide(e, i)
			finishTurns(e, i)
			if e.Before = nil; len(i.Stopped) != open {
				t.Errorf("got %d stops of activities, want one for each of %d", len(i.Stopped), open)
			}
			e.Deliver(i, len(i.Arrived))
			e.Run()
			if i.Header.Err == nil || i.Header.Err.Code != msg.CodeCancelled || undone != "doed undo" {
				t.Errorf("got the error %v and %q, want the cancellation and the result of the code's own cleanup", i.Header.Err, undone)
			}
			s.runtime.Evict()
			if err := e.Check(i, s); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCancellationOfAWideRunTakesWaitingRepliesBeforeItGoesOn(t *testing.T) {
	started := 0
	s, e, i := startWide(t, &fakeMemory{short: true}, func(x *workflow.Context, _ string) (string, *msg.Error) {
		started = 0
		return fanOut(10_000, func(x *workflow.Context) *workflow.Future {
			started++
			return call(x, "a")
		})(x, "")
	})
	cancelWide(e, i)
	before := started

	e.Before = s.runtime.Evict
	for step := range msg.StepNumber(5) {
		i.Arrived = append(i.Arrived, msg.Delivery{Kind: msg.DeliveryOutcome, Step: step + 1})
		if e.Deliver(i, 1); !i.TakesReplies || started > before {
			t.Fatalf("reply %d: the loop is at %d and takes replies: %v, want %d and true", step+1, started, i.TakesReplies, before)
		}
	}

	e.Before = nil
	e.Run()
	if i.Header.Err == nil || i.Header.Err.Code != msg.CodeCancelled {
		t.Errorf("got %v, want the cancellation", i)
	}
	s.runtime.Evict()
	if err := e.Check(i, s); err != nil {
		t.Error(err)
	}
}

func TestCancelledLoopOfAWideRunGoesOnAfterItsStoppedActivities(t *testing.T) {
	var started int
	var now msg.Time
	s, e, i := startWide(t, &fakeMemory{short: true}, func(x *workflow.Context, _ string) (string, *msg.Error) {
		started = 0
		startActivity(x.WithoutCancel()) // it is not stopped, so nothing would bound a wait for it
		return fanOut(10_000, func(x *workflow.Context) *workflow.Future {
			started, now = started+1, x.Now()
			return startActivity(x)
		})(x, "")
	})
	stopped := len(i.Tasks) - 1
	e.Before = s.runtime.Evict // as after a crash, which also makes a turn without inputs
	if cancelWide(e, i); i.AwaitsReply {
		t.Fatal("the run awaits activities before it has stopped all")
	}

	before := started
	for _, group := range []int{0, 0, stopped - 1, 0} {
		if e.Deliver(i, group); !i.AwaitsReply || started > before {
			t.Fatalf("after %d outcomes: the loop is at %d and awaits a reply: %v, want %d and true", group, started, i.AwaitsReply, before)
		}
	}

	e.Now = e.Now.Add(msg.StopFinishTime)
	if e.Deliver(i, 1); i.AwaitsReply {
		t.Fatal("the run awaits a reply after the last stopped activity")
	}
	if e.Deliver(i, 0); started != 10_000 || now != e.Now {
		t.Errorf("the loop is at %d at the time %v, want its end at %v", started, now, e.Now)
	}

	e.Run()
	if i.Header.Err == nil || i.Header.Err.Code != msg.CodeCancelled {
		t.Errorf("got %v, want the cancellation", i)
	}
	if err := e.Check(i, s); err != nil {
		t.Error(err)
	}
}

func TestCancelledRunIsParkedBeforeItEndsTheProcess(t *testing.T) {
	m := &fakeMemory{short: true, exhausted: true}
	_, e, i := startWide(t, m, fanOut(100_000, startActivity))
	cancelWide(e, i)
	finishTurns(e, i)
	parked(t, i, "terminate the run")

	m.exhausted = false
	_, e, i = startWide(t, m, fanOut(100_000, func(x *workflow.Context) *workflow.Future { return startActivity(x.WithoutCancel()) }))
	cancelWide(e, i)
	finishTurns(e, i)
	parked(t, i, "terminate the run")
}

// The code keeps the futures of the stopped steps, so a short rest of its loop may be too much.
func TestCancelledWideRunIsMeasuredAlthoughItsStepsHaveEnded(t *testing.T) {
	_, e, i := startWide(t, &fakeMemory{short: true, exhausted: true}, fanOut(30_000, func(x *workflow.Context) *workflow.Future {
		return x.Timer(x.Now().Add(time.Hour))
	}))
	cancelWide(e, i)
	finishTurns(e, i)
	parked(t, i, "terminate the run")
}

func TestChildrenOfACancelledWideRunShareEqualErrorsUntilTheCodeReadsThem(t *testing.T) {
	const count, other = 2000, 700
	var children []*workflow.Future
	_, e, i := startWide(t, &fakeMemory{short: true}, func(x *workflow.Context, _ string) (string, *msg.Error) {
		children = nil
		for n := range 10_000 {
			children = append(children, x.Child(childStart(fmt.Sprint(n)), workflow.CloseCancel))
		}
		return "", x.WithoutCancel().Await(x.WithoutCancel().Receive("go"))
	})
	cancelWide(e, i)

	text := func(step msg.StepNumber) string { return fmt.Sprint("is the other: ", step == other) }
	for step := msg.StepNumber(1); step <= count; step++ {
		e.CompleteStep(i, step, "", msg.Errorf(msg.CodeCancelled, "%s", text(step)))
	}
	e.Deliver(i, count)
	if got := workflow.CountErrors(children[:count]); got != 3 {
		t.Errorf("got %d errors in memory, want 3: before the other child, its own, and after it", got)
	}

	for n, f := range children[:count] {
		step := msg.StepNumber(n + 1)
		if _, err := f.Outcome(); err == nil || err.Message != text(step) || !slices.Equal(err.Steps, []msg.StepNumber{step}) {
			t.Fatalf("child %d: got %+v, want %q of that step", step, err, text(step))
		}
	}
}

// Law: a journal replays although a cancellation has divided a turn. Method: random programs with small turns.
func TestCancellationBetweenThePartsOfATurnReplays(t *testing.T) {
	divided := 0
	seedtest.Check(t, func(r *seedtest.T) {
		w := newWorld(t, drawProgram(r, 2), 0)
		w.Choose, w.BytesMax = nil, seedtest.In(r, 100, 1000)
		i, place := w.instance, seedtest.In(r, 0, 3)
		w.live(func() {
			for ; i.Header.Unfinished && i.Parked == "" && !i.TakesReplies; place-- {
				if place != 0 {
					w.Deliver(i, 0)
					continue
				}
				divided++
				w.runtime.Evict()
				cancelWide(w.Engine, i)
			}
		})

		w.runtime.Evict()
		turn := w.Next(i)
		turn.Mode, turn.Message.Handler, turn.Deliveries = msg.ModeQuery, msg.HandlerCheck, nil
		if o := w.Program.Turn(context.Background(), turn); o.Fault != "" || !i.Header.Status.Ended() {
			r.Fatalf("got %v and the fault %q, want a run that has ended and replays", i, o.Fault)
		}
	})
	if divided == 0 {
		t.Error("no cancellation has divided a turn")
	}
}

func TestReplaysOfAWideRunFollowEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var strands atomic.Int64
		release := make(chan struct{})
		s, e, i := startWide(t, &fakeMemory{}, func(x *workflow.Context, _ string) (string, *msg.Error) {
			defer func() { <-release }()
			return fanOut(400, func(x *workflow.Context) *workflow.Future {
				return x.Go(func(x *workflow.Context) *msg.Error {
					strands.Add(1)
					return x.Await(x.Receive("go"))
				})
			})(x, "")
		})

		// The first check cannot free its strands, so the second one stops early.
		strands.Store(0)
		var checks sync.WaitGroup
		for n := range 2 {
			turn := e.Next(i)
			turn.Mode, turn.Message.Handler = msg.ModeQuery, msg.HandlerCheck
			checks.Go(func() {
				if o := s.Turn(t.Context(), turn); o.Fault != "" {
					t.Errorf("check %d: %s", n, o.Fault)
				}
			})
			synctest.Wait()
		}
		if got := strands.Load(); got >= 800 {
			t.Errorf("got %d strands at once, want fewer than the 800 of two copies", got)
		}

		close(release)
		checks.Wait()
		if got := strands.Load(); got != 800 {
			t.Errorf("got %d strands in all, want 800", got)
		}
	})
}

// heldReplays checks a wide run several times at once. The first replay hangs until release is closed.
type heldReplays struct {
	*served
	next     func() *msg.Turn
	release  chan struct{}
	complete atomic.Int64 // replays that have started all steps
}

// holdReplay lets the first replay hang in the function, or in its deferred call. Its turn is abandoned after a minute.
func holdReplay(t *testing.T, inDeferred bool) *heldReplays {
	h := &heldReplays{release: make(chan struct{})}
	var holds atomic.Bool
	s, e, i := startWide(t, &fakeMemory{}, func(x *workflow.Context, _ string) (string, *msg.Error) {
		isHeld := holds.Swap(false)
		if isHeld {
			defer func() { <-h.release }()
		}
		for range 1000 {
			startActivity(x)
		}
		if h.complete.Add(1); isHeld && !inDeferred {
			<-h.release
		}
		return "", x.Await(x.Receive("go"))
	})
	h.served, h.next = s, func() *msg.Turn { return e.Next(i) }

	holds.Store(true)
	h.complete.Store(0)
	h.check(t, time.Minute)
	return h
}

// check begins a replay whose turn is abandoned after a time.
func (h *heldReplays) check(t *testing.T, limit time.Duration) <-chan *msg.Outcome {
	turn, outcome := h.next(), make(chan *msg.Outcome, 1)
	turn.Mode, turn.Message.Handler = msg.ModeQuery, msg.HandlerCheck
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	go func() { outcome <- h.Turn(ctx, turn) }()
	synctest.Wait()
	return outcome
}

func TestSecondReplayOfAWideRunWaitsUntilTheFirstIsDiscardedOrAbandoned(t *testing.T) {
	for inDeferred, want := range map[bool]time.Duration{true: 10 * time.Second, false: 70 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h, began := holdReplay(t, inDeferred), time.Now()
			defer close(h.release)
			if o := <-h.check(t, time.Hour); o.Fault != "" || time.Since(began) != want {
				t.Errorf("held in a deferred call: %v: got the fault %q after %v, want none after %v", inDeferred, o.Fault, time.Since(began), want)
			}
		})
	}
}

func TestAbandonedReplayOfAWideRunMakesNoSecondCopyAndParksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := holdReplay(t, false)
		if o := <-h.check(t, 20*time.Second); !o.Passing || o.Park || o.Unfit {
			t.Errorf("got %+v, want a passing fault", o)
		}

		repeat := h.check(t, time.Minute)
		time.Sleep(20 * time.Second)
		if got := h.complete.Load(); got != 1 {
			t.Errorf("got %d copies, want 1", got)
		}

		close(h.release)
		if o := <-repeat; o.Fault != "" || h.complete.Load() != 2 {
			t.Errorf("repeat: got the fault %q after %d whole replays, want none after 2", o.Fault, h.complete.Load())
		}
	})
}

func TestAbandonedReplayOfAWideRunStopsAlsoAfterItsCancellation(t *testing.T) {
	const count = 100_000
	reached, abandon := 0, func() {}
	s, e, i := startWide(t, &fakeMemory{short: true}, func(x *workflow.Context, _ string) (string, *msg.Error) {
		for reached = range count {
			if x.Timer(x.Now().Add(time.Hour)); reached == count/2 {
				abandon()
			}
		}
		return "", x.WithoutCancel().Await(x.WithoutCancel().Receive("go"))
	})
	cancelWide(e, i)
	finishTurns(e, i)

	ctx, cancel := context.WithCancel(t.Context())
	abandon = cancel
	turn := e.Next(i)
	turn.Mode, turn.Message.Handler = msg.ModeQuery, msg.HandlerCheck
	if o := s.Turn(ctx, turn); !o.Passing || reached == count-1 {
		t.Errorf("got the fault %q at item %d, want a passing one before the end of the loop", o.Fault, reached)
	}
}

// startOversized starts a run whose strands exceed the room of the cache, and makes the results of their activities arrive.
func startOversized(t *testing.T, strands *atomic.Int64) (*served, *workflowtest.Engine, *workflowtest.Instance) {
	s := serve(t, fanOut(oversizedStrands, func(x *workflow.Context) *workflow.Future {
		return x.Go(func(x *workflow.Context) *msg.Error {
			if strands.Add(1) > oversizedStrands*3/2 {
				t.Error("got two copies of the run at once")
			}
			defer strands.Add(-1)
			return x.Await(activity(x, "a"))
		})
	}))
	s.forget(workflow.Config{HotBytesMax: 64 << 10})
	s.runtime.WatchMemory(&fakeMemory{})
	e := s.engine()
	i := e.Start("w", "1", "")
	e.Deliver(i, 1)
	finishTurns(e, i)
	for step := range msg.StepNumber(oversizedStrands) {
		i.Arrived = append(i.Arrived, msg.Delivery{Kind: msg.DeliveryOutcome, Step: step + 1})
	}
	return s, e, i
}

const oversizedStrands = 1000

func TestRunThatExceedsTheCacheStaysOnlyWhileItHasABacklog(t *testing.T) {
	s, e, i := startOversized(t, new(atomic.Int64))
	e.Deliver(i, 100)
	before := s.runtime.Stats().Executed
	for range 5 {
		e.Deliver(i, 100)
	}
	if got := s.runtime.Stats(); got.Executed != before || got.Hot != 1 {
		t.Errorf("got %d replays and %d runs in memory, want 0 and 1", got.Executed-before, got.Hot)
	}

	if e.Deliver(i, 1); s.runtime.Stats().Hot != 0 {
		t.Error("the run is in memory after its backlog")
	}
}

func TestCheckOfARunThatExceedsTheCacheMakesNoSecondCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, e, i := startOversized(t, new(atomic.Int64))
		e.Deliver(i, 100)

		began, turn := time.Now(), e.Next(i)
		turn.Mode, turn.Message.Handler = msg.ModeQuery, msg.HandlerCheck
		if o := s.Turn(t.Context(), turn); o.Fault != "" || time.Since(began) > 0 || s.runtime.Stats().Hot != 0 {
			t.Errorf("got the fault %q after %v, with %d runs in memory; want none at once", o.Fault, time.Since(began), s.runtime.Stats().Hot)
		}
	})
}

// roomyMemory is short once more than some bytes are to come.
type roomyMemory struct {
	fakeMemory
	roomBytes int64
}

func (m *roomyMemory) IsShortWith(comingBytes int64) bool { return comingBytes > m.roomBytes }

func TestAttemptsCountTowardsTheWidthOfTheirRunBeforeTheyBegin(t *testing.T) {
	// The 1,500 steps alone are not wide. The room is enough for the steps of a turn, but not for 600 goroutines too.
	for name, c := range map[string]struct {
		running, coming, own int
		roomBytes            int64
		isLoaded, wantParked bool
	}{
		"not queued after a start":   {own: 600, roomBytes: 5 << 20, isLoaded: true, wantParked: true},
		"about to begin":             {coming: 600, own: 600, roomBytes: 5 << 20, wantParked: true},
		"running, and thus measured": {running: 600, own: 600, roomBytes: 5 << 20},
		"running in a full memory":   {running: 600, own: 600, wantParked: true},
		"held back by a limit":       {running: 10, own: 600},
		"of other runs":              {running: 600, coming: 600},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, fanOut(1500, startActivity))
			s.runtime.WatchMemory(&roomyMemory{fakeMemory{running: c.running, coming: c.coming}, c.roomBytes})
			e := s.engine()
			e.BytesMax = 256 << 10
			i := e.Start("w", "1", "")
			e.Deliver(i, 1)

			if e.Program = (withOpenTasks{e.Program, uint32(c.own)}); c.isLoaded {
				e.Program = &restarted{Program: e.Program}
			}
			if finishTurns(e, i); (i.Parked != "") != c.wantParked {
				t.Errorf("got %q at %d activities, want it parked: %v", i.Parked, len(i.Tasks), c.wantParked)
			}
		})
	}
}

// withOpenTasks tells a program in each turn that a number of its activities are open.
type withOpenTasks struct {
	program.Program
	count uint32
}

func (p withOpenTasks) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	t.OpenTasks = p.count
	return p.Program.Turn(ctx, t)
}

// restarted gives a program its next turn as a new process would.
type restarted struct {
	program.Program
	hasTurned bool
}

func (p *restarted) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if !p.hasTurned {
		p.hasTurned, t.Previous = true, 0
	}
	return p.Program.Turn(ctx, t)
}

func TestRecoveredRunGrowsOnlyWhenItsAttemptsHaveHadTimeToBegin(t *testing.T) {
	// The run is wide from 131 activities on. The room is enough for the steps of a turn, but not for a copy of 110 inputs too.
	s := serve(t, fanOut(200, func(x *workflow.Context) *workflow.Future { return activity(x, strings.Repeat("a", 20_000)) }))
	s.runtime.WatchMemory(&roomyMemory{roomBytes: 3 << 20})
	e := s.engine()
	e.BytesMax = 256 << 10
	i := e.Start("w", "1", "")
	e.Deliver(i, 1)
	for len(i.Tasks) < 110 {
		e.Deliver(i, 0)
	}

	e.Program = &restarted{Program: e.Program}
	e.Deliver(i, 0)
	if i.Parked != "" {
		t.Fatalf("got %q, want a first turn that is too short to be measured", i.Parked)
	}
	finishTurns(e, i)
	parked(t, i, " open steps and ")

	recorded := len(i.Tasks)
	i.Parked, e.Now = "", e.Now.Add(time.Second)
	if finishTurns(e, i); i.Parked == "" || len(i.Tasks) != recorded {
		t.Errorf("a second later: got %d activities and %q, want it parked again with %d", len(i.Tasks), i.Parked, recorded)
	}

	i.Parked, e.Now = "", e.Now.Add(10*time.Second)
	if finishTurns(e, i); i.Parked != "" || len(i.Tasks) != 200 {
		t.Errorf("ten seconds later: got %d activities and %q, want all 200", len(i.Tasks), i.Parked)
	}
}
