//go:build integration

package node_test

// Goal: an activity starts only after its request is durable, is retried according to its
// policy, and stops with its workflow or the node; its result is used exactly once, also
// after a crash. Method: a workflow calls activities of the test, on a node in memory.

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// soon is a retry policy for tests.
var soon = msg.Retry{First: time.Millisecond, Max: time.Millisecond}

func waitForEnd(ctx context.Context, _ *msg.TaskRun, _ func(string)) (string, error) {
	<-ctx.Done()
	return "", ctx.Err()
}

func TestFailedActivityIsRetried(t *testing.T) {
	f := newFlows(map[string]attemptFunc{"pay": func(_ context.Context, t *msg.TaskRun, _ func(string)) (string, error) {
		if t.Task.Attempt < 3 {
			return "", errors.New("busy")
		}
		return "paid", nil
	}})
	r := newRig(t).with(f)
	r.wantOutput(r.flow("w", plan{Activities: []string{"pay"}, Task: msg.Task{Retry: soon}}), `["paid"]`)
	tried := f.tried("pay")
	if len(tried) != 3 || tried[0].Token() != tried[2].Token() || tried[2].Task.Err == nil {
		t.Fatalf("got %d attempts, the last of %+v; want three of one task", len(tried), tried[len(tried)-1])
	}
	r.until("the pool has counted it", func() bool { return r.Stats(context.Background()).Activities.Running == 0 })
	s := r.Stats(context.Background())
	want := activity.ActivityStats{Name: "pay", Succeeded: 1, Failed: 2, Retried: 2}
	if s.Activities.Activities[0] != want || s.Partitions.Tasks != 0 || s.Partitions.TaskRetries != 2 {
		t.Errorf("got %+v and %+v, want %+v", s.Activities, s.Partitions, want)
	}
	r.stop()
}

func TestActivityThatNeverReturnsIsRetriedAndFails(t *testing.T) {
	let := make(chan struct{})
	f := newFlows(map[string]attemptFunc{"deaf": func(context.Context, *msg.TaskRun, func(string)) (string, error) {
		<-let
		return "late", nil
	}})
	r := newRig(t)
	r.config.LeaveAfter = time.Millisecond
	r.with(f)
	policy := msg.Task{Timeout: 5 * time.Millisecond, Retry: msg.Retry{First: time.Millisecond, Attempts: 2}}
	r.wantOutput(r.flow("w", plan{Activities: []string{"deaf"}, Task: policy}), `["deadline_exceeded"]`)
	if s := r.Stats(context.Background()).Activities; s.LeftBehind != 2 {
		t.Errorf("got %+v, want two abandoned attempts", s)
	}
	close(let)
	r.until("they have returned", func() bool { return r.Stats(context.Background()).Activities.LeftBehind == 0 })
	r.stop()
}

func TestActivityLimitsItsParallelAttempts(t *testing.T) {
	var running, most atomic.Int32
	f := newFlows(map[string]attemptFunc{"narrow": func(context.Context, *msg.TaskRun, func(string)) (string, error) {
		most.Store(max(most.Load(), running.Add(1)))
		for range 100 {
			runtime.Gosched()
		}
		running.Add(-1)
		return "x", nil
	}}, program.Activity{Name: "narrow", Concurrency: 2})
	r := newRig(t).with(f)
	var many plan
	for range 50 {
		many.Activities = append(many.Activities, "narrow")
	}
	r.must(r.flow("w", many))
	if got := most.Load(); got > 2 || len(f.tried("narrow")) != 50 {
		t.Errorf("%d of %d attempts ran at the same time, want 2 of 50", got, len(f.tried("narrow")))
	}
	r.stop()
}

// stuckLog is a host whose log can be blocked.
type stuckLog struct {
	host.Host
	writes chan chan struct{} // if not nil, each append sends a channel here and waits until it is closed
}

func (s *stuckLog) Files() host.Files { return host.FilesOf(s.Host) }

func (s *stuckLog) Log() host.Log { return &waitingLog{s.Host.Log(), s} }

type waitingLog struct {
	host.Log
	stuck *stuckLog
}

func (l *waitingLog) Append(f *host.Frame) error {
	if l.stuck.writes != nil {
		let := make(chan struct{})
		l.stuck.writes <- let
		<-let
	}
	return l.Log.Append(f)
}

func TestActivityStartsOnlyAfterItsRequestIsDurable(t *testing.T) {
	begun := make(chan struct{}, 1)
	f := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) {
		begun <- struct{}{}
		return "paid", nil
	}})
	r := newRig(t)
	stuck := &stuckLog{writes: make(chan chan struct{})}
	r.wrap = func(h host.Host) host.Host { stuck.Host = h; return stuck }
	starting := make(chan struct{})
	go func() {
		for {
			select {
			case let := <-stuck.writes:
				close(let)
			case <-starting:
				return
			}
		}
	}()
	r.with(f)
	r.until("what the start writes is durable", r.durable)
	starting <- struct{}{}
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.flow("w", plan{Activities: []string{"pay"}}) }()
	for asked := false; !asked; {
		let := <-stuck.writes
		asked = r.Stats(context.Background()).Loops.HeldTasks > 0
		if len(begun) > 0 {
			t.Fatal("the activity has started before its request was durable")
		}
		close(let)
	}
	for ended := false; !ended; {
		select {
		case let := <-stuck.writes:
			close(let)
		case got := <-reply:
			r.wantOutput(got, `["paid"]`)
			ended = true
		}
	}
	go func() {
		for let := range stuck.writes {
			close(let)
		}
	}()
	r.stop()
	close(stuck.writes)
}

// durable reports whether all appended records are durable.
func (r *rig) durable() bool {
	s := r.Stats(context.Background()).Log
	return s.Durable == s.Appended
}

func TestActivityIsRepeatedAfterACrash(t *testing.T) {
	f := newFlows(map[string]attemptFunc{"pay": waitForEnd})
	r := newRig(t).with(f)
	r.begin("w", plan{Activities: []string{"pay"}})
	r.until("it runs", func() bool { return len(f.tried("pay")) == 1 })
	r.crash()
	again := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) { return "paid", nil }})
	r.with(again)
	r.wantOutput(r.flow("w", plan{Activities: []string{"pay"}}), `["paid"]`)
	first, second := f.tried("pay"), again.tried("pay")
	if len(second) != 1 || second[0].Token() != first[0].Token() || second[0].Task.Attempt != 1 || second[0].Inherited {
		t.Errorf("got %+v, want the first attempt again", second)
	}
	r.stop()
	r.with(again)
	if got := r.Stats(context.Background()); len(again.tried("pay")) != 1 || got.Partitions.Tasks != 0 {
		t.Errorf("%d attempts and %d tasks after another start", len(again.tried("pay")), got.Partitions.Tasks)
	}
	r.stop()
}

// TestCrashDoesNotLoseTheRequestOfAStartedActivity crashes a node repeatedly when an
// activity has just started. If a crash could lose the request of a started activity, the
// workflow would later request it with another token, and there would be too many tokens.
func TestCrashDoesNotLoseTheRequestOfAStartedActivity(t *testing.T) {
	t.Parallel()
	const workflows, asked = 10, 9
	var mu sync.Mutex
	tokens, attempts := map[string]bool{}, 0
	begun := make(chan struct{}, 1)
	f := newFlows(map[string]attemptFunc{"pay": func(ctx context.Context, t *msg.TaskRun, beat func(string)) (string, error) {
		mu.Lock()
		tokens[t.Token()] = true
		attempts++
		crash := attempts%5 == 0
		mu.Unlock()
		if !crash {
			return "x", nil
		}
		select {
		case begun <- struct{}{}:
		default:
		}
		return waitForEnd(ctx, t, beat)
	}})
	r := newRig(t).with(f)
	crashes := 0
	for n := range workflows {
		for ended := false; !ended; {
			reply := make(chan msg.Reply, 1)
			go func() {
				reply <- r.flow(fmt.Sprint("w", n), plan{Activities: []string{"pay", "pay", "pay"}, Again: 2})
			}()
			select {
			case <-begun:
				r.crash()
				<-reply
				r.with(f)
				crashes++
			case got := <-reply:
				r.wantOutput(got, `["x","x","x","x","x","x","x","x","x"]`)
				ended = true
			}
		}
	}
	r.stop()
	if len(tokens) != workflows*asked || crashes < workflows {
		t.Errorf("%d tasks were started in %d crashes, want %d", len(tokens), crashes, workflows*asked)
	}
}

func TestHeartbeatDetailSurvivesACrash(t *testing.T) {
	beaten := make(chan struct{})
	f := newFlows(map[string]attemptFunc{"copy": func(ctx context.Context, t *msg.TaskRun, beat func(string)) (string, error) {
		beat("half")
		close(beaten)
		return waitForEnd(ctx, t, beat)
	}})
	r := newRig(t).with(f)
	r.begin("w", plan{Activities: []string{"copy"}})
	<-beaten
	r.Stats(context.Background()) // waits until the loops have processed the heartbeat
	r.until("it is durable", r.durable)
	r.crash()
	again := newFlows(map[string]attemptFunc{"copy": func(_ context.Context, t *msg.TaskRun, _ func(string)) (string, error) {
		return string(t.Task.Detail.Body), nil
	}})
	r.with(again)
	r.wantOutput(r.flow("w", plan{Activities: []string{"copy"}}), `["half"]`)
	r.stop()
}

func TestContextOfAnActivityEndsWithItsWorkflow(t *testing.T) {
	ended := make(chan struct{})
	f := newFlows(map[string]attemptFunc{"pay": func(ctx context.Context, _ *msg.TaskRun, _ func(string)) (string, error) {
		<-ctx.Done()
		close(ended)
		return "", ctx.Err()
	}})
	r := newRig(t).with(f)
	r.begin("w", plan{Activities: []string{"pay"}})
	r.until("it runs", func() bool { return len(f.tried("pay")) == 1 })
	r.must(r.request(&msg.Request{Operation: msg.OperationCancel, Target: msg.Ref{Kind: "flow", Key: "w"}}))
	<-ended
	r.wantCode(r.flow("w", plan{Activities: []string{"pay"}}), msg.CodeCancelled)
	r.until("the pool has counted it", func() bool { return r.Stats(context.Background()).Activities.Running == 0 })
	if s := r.Stats(context.Background()).Activities.Activities[0]; s.Interrupted != 1 || s.Failed != 0 {
		t.Errorf("got %+v, want one interrupted attempt", s)
	}
	r.stop()
}

func TestActivityWaitsUntilAnAppBindsIt(t *testing.T) {
	r := newRig(t).with(newFlows(nil))
	r.begin("w", plan{Activities: []string{"new"}})
	r.until("its run is parked", func() bool { return r.Stats(context.Background()).Partitions.Parked == 1 })
	r.logged("activity new is not bound")
	r.stop()
	r.with(newFlows(map[string]attemptFunc{"new": func(_ context.Context, t *msg.TaskRun, _ func(string)) (string, error) {
		return fmt.Sprint("attempt ", t.Task.Attempt), nil
	}}))
	r.wantOutput(r.flow("w", plan{Activities: []string{"new"}}), `["attempt 1"]`)
	r.stop()
}

func TestRepeatedFailuresOfAnActivityAreLogged(t *testing.T) {
	f := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) {
		return "", errors.New("the bank is closed")
	}})
	r := newRig(t).with(f)
	r.begin("w", plan{Activities: []string{"pay"}, Task: msg.Task{Retry: msg.Retry{First: time.Millisecond, Max: time.Millisecond}}})
	r.until("the activity has failed ten times", func() bool { return len(f.tried("pay")) > 10 })
	r.logged("level=WARN", "kind=flow", "key=w", "activity=pay", "attempt=1 ", "the bank is closed")
	if strings.Contains(r.log.String(), "attempt=6") {
		t.Errorf("the log has a line for each attempt: %s", r.log)
	}
	r.stop()
}

func TestCloseWaitsForActivitiesAndStoresTheirResults(t *testing.T) {
	let := make(chan struct{})
	f := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) { <-let; return "paid", nil }})
	r := newRig(t).with(f)
	r.begin("w", plan{Activities: []string{"pay"}})
	r.until("it runs", func() bool { return len(f.tried("pay")) == 1 })
	closed := make(chan error, 1)
	go func() { closed <- r.Close(context.Background()) }()
	r.until("nothing more is admitted", func() bool {
		return r.Door().Do(context.Background(), &msg.Request{Operation: msg.OperationParked}).Err != nil
	})
	close(let)
	if err := <-closed; err != nil {
		t.Fatal(err)
	}
	_ = r.host.Close()
	r.with(f)
	r.wantOutput(r.flow("w", plan{Activities: []string{"pay"}}), `["paid"]`)
	if got := len(f.tried("pay")); got != 1 {
		t.Errorf("got %d attempts, want 1, because the first had ended in time", got)
	}
	r.stop()
}

func TestCloseAnswersCallersOfAWorkflowWithRunningActivities(t *testing.T) {
	let := make(chan struct{})
	f := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) { <-let; return "paid", nil }})
	r := newRig(t).with(f)
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.flow("w", plan{Activities: []string{"pay"}}) }()
	r.until("it runs", func() bool { return len(f.tried("pay")) == 1 })
	closed := make(chan error, 1)
	go func() { closed <- r.Close(context.Background()) }()
	r.until("nothing more is admitted", func() bool {
		return r.Door().Do(context.Background(), &msg.Request{Operation: msg.OperationParked}).Err != nil
	})
	time.AfterFunc(100*time.Millisecond, func() { close(let) }) // after Close has checked several times
	if err := <-closed; err != nil {
		t.Error(err)
	}
	r.wantOutput(<-reply, `["paid"]`)
	_ = r.host.Close()
}

func TestCloseStopsActivitiesThatTakeTooLong(t *testing.T) {
	fulltest.Drill(t)
	for _, deaf := range []bool{false, true} {
		let := make(chan struct{})
		f := newFlows(map[string]attemptFunc{"pay": func(ctx context.Context, t *msg.TaskRun, beat func(string)) (string, error) {
			if deaf {
				<-let
			}
			return waitForEnd(ctx, t, beat)
		}})
		r := newRig(t).with(f)
		r.begin("w", plan{Activities: []string{"pay"}})
		r.until("it runs", func() bool { return len(f.tried("pay")) == 1 })
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		err := r.Close(ctx)
		if deaf != (err != nil && strings.Contains(err.Error(), "1 unfinished activities")) || ctx.Err() != nil {
			t.Errorf("deaf %v: close: got %v, and its context: %v", deaf, err, ctx.Err())
		}
		cancel()
		close(let)
		_ = r.host.Close()
		again := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) { return "paid", nil }})
		r.with(again)
		if got := r.Recovery(); got.Records > 4*rigPartitions {
			t.Errorf("deaf %v: %d records were replayed, want a last checkpoint", deaf, got.Records)
		}
		r.wantOutput(r.flow("w", plan{Activities: []string{"pay"}}), `["paid"]`)
		if got := again.tried("pay"); len(got) != 1 || got[0].Task.Attempt != 1 {
			t.Errorf("deaf %v: got %+v, want the first attempt again, because it did not fail", deaf, got)
		}
		r.stop()
	}
}

func TestCloseDoesNotWaitForAWorkflowWithALongTimer(t *testing.T) {
	r := newRig(t).with(newFlows(nil))
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.flow("w", plan{Hour: true}) }()
	r.until("it sleeps", func() bool { return r.Stats(context.Background()).Partitions.Timers == 1 })
	began := time.Now()
	r.stop()
	if took := time.Since(began); took > patience/2 {
		t.Errorf("stopping took %v", took)
	}
	r.wantCode(<-reply, msg.CodeUnavailable)
}

func TestCloseDoesNotWaitForActivitiesAfterTheLogHasFailed(t *testing.T) {
	f := newFlows(map[string]attemptFunc{"pay": waitForEnd})
	r := newRig(t).with(f)
	r.begin("w", plan{Activities: []string{"pay"}})
	r.until("it runs", func() bool { return len(f.tried("pay")) == 1 })
	r.store.FailAppend(errCable, false)
	r.wantCode(r.do("a", order{Write: "unknown"}), msg.CodeUnavailable)
	if err := r.Close(context.Background()); !errors.Is(err, errCable) {
		t.Errorf("close: got %v, want the failure of the log", err)
	}
}
