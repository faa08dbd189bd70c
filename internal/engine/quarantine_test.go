package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// killUntil crashes the process while handlers run, until none runs or quiet returns true, and
// returns the number of crashes.
func (r *rig) killUntil(quiet func() bool) (kills int) {
	r.t.Helper()
	for ; len(r.runs) > 0 && !quiet(); kills++ {
		if kills > 20 {
			r.t.Fatalf("a handler runs again after %d crashes", kills)
		}
		var interrupted []msg.Fingerprint
		for _, run := range r.runs {
			interrupted = append(interrupted, run.turn.Fingerprint())
		}
		r.restart(interrupted)
		r.advance(time.Second)
	}
	return kills
}

// The messages behind it go on.
func TestMessageThatKillsTheProcessIsQuarantined(t *testing.T) {
	r, from, to := twoPartitions(t, Limits{AttemptsMax: 3})
	r.program["go"] = sendTo("slow", to[0])
	r.program["go2"] = sendTo("add", to[0])
	r.holding["slow"] = true // it never returns, and ends the process
	r.mustCall(from, "go")
	r.mustCall(from, "go2")
	if kills := r.killUntil(func() bool { return false }); kills != 3 {
		t.Fatalf("the handler ran in %d processes, want 3", kills)
	}
	r.wantRoot(to[0], "1")
	letters := r.call(msg.Request{Operation: msg.OperationDeadLetters, Target: ref(to[0])}).DeadLetters
	if len(letters) != 1 || letters[0].Message.Handler != "slow" {
		t.Fatalf("got dead letters %+v, want that of slow", letters)
	}
	if n := r.partitions[1].attempts.Len(); n != 0 {
		t.Fatalf("got %d counts of attempts, want none", n)
	}
	r.sameAfterReplay()

	delete(r.holding, "slow")
	want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID}), "")
	r.wantRoot(to[0], "2")
	want(t, r.call(msg.Request{Operation: msg.OperationDiscard, Invocation: letters[0].ID}), msg.CodeNotFound)
	r.sameAfterReplay()
}

// The caller repeats the request after each crash. In the end it gets the error, and other
// requests of the key go on.
func TestRequestThatKillsTheProcessIsQuarantined(t *testing.T) {
	for name, q := range map[string]msg.Request{
		"with a key":     {Handler: "slow", Identity: msg.Identity{IdempotencyKey: "k"}},
		"in a session":   {Handler: "slow", Identity: session(1, 1)},
		"anonymous":      {Handler: "slow", Payload: body("x")},
		"a read":         {Handler: "get"},
		"a peek":         {Handler: "get", Operation: msg.OperationPeek},
		"one of several": {Handler: "slow", Identity: session(1, 7)},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1, Limits{AttemptsMax: 3}, thing("slow", "add", "get"))
			r.program["add"] = add
			q.Target = ref("a")
			r.holding["slow"], r.holding["get"] = true, true
			kills := 0
			var last *caller
			for ; ; kills++ {
				if last = r.request(q); !last.isWaiting() {
					break
				}
				r.restart([]msg.Fingerprint{r.runs[0].turn.Fingerprint(), r.runs[0].turn.Fingerprint()})
				if kills > 10 {
					t.Fatal("the handler runs again after ten crashes")
				}
			}
			want(t, last.reply(t), msg.CodeQuarantined)
			if kills != 3 {
				t.Fatalf("the handler ran in %d processes, want 3", kills)
			}
			want(t, r.call(q), msg.CodeQuarantined)
			r.mustCall("a", "add")
			other := q
			other.Target = ref("b")
			if a := r.request(other); q.Identity.Session.IsZero() && !a.isWaiting() {
				t.Fatalf("the same request to another key: got %+v, want that it runs", a.replies)
			}
			r.sameAfterReplay()
		})
	}
}

// Otherwise a frequent read would be quarantined after a few power cuts.
func TestReadThatReturnsClearsItsCountOfAttempts(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 3}, thing("add", "get"))
	r.program["add"], r.program["get"] = add, get
	for _, handler := range []string{"get", "add"} {
		for n := range 10 {
			r.holding[handler] = true
			r.request(msg.Request{Target: ref("a"), Handler: handler})
			r.restart([]msg.Fingerprint{r.runs[0].turn.Fingerprint()})
			r.finishHeld(handler)
			reply := r.call(msg.Request{Target: ref("a"), Handler: handler})
			if reply.Err != nil {
				t.Fatalf("%s after %d crashes: got %v, want no error", handler, n+1, reply.Err)
			}
		}
	}
	if n := r.partitions[0].attempts.Len(); n != 0 {
		t.Fatalf("got %d counts of attempts, want none", n)
	}
	r.sameAfterReplay()
}

// No operator can redeliver such a request, and its code may have been repaired.
func TestQuarantineOfARequestWithoutIdentityEndsAfterTheRetention(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 2, Retention: time.Hour}, thing("slow", "get"))
	r.program["slow"], r.program["get"] = add, get
	for _, handler := range []string{"slow", "get"} {
		q := msg.Request{Target: ref("a"), Handler: handler}
		r.holding[handler] = true
		for range 2 {
			r.request(q)
			r.restart([]msg.Fingerprint{r.runs[0].turn.Fingerprint()})
		}
		want(t, r.call(q), msg.CodeQuarantined)
		r.now += msg.Time(61 * time.Minute)
		if a := r.request(q); !a.isWaiting() {
			t.Fatalf("%s after the retention: got %+v, want that it runs", handler, a.replies)
		}
		r.finishHeld(handler)
		want(t, r.call(q), "")
	}
}

// An executor may have noted an input whose outcome is in the log. No later record would clear
// the count.
func TestInterruptedInputThatIsDoneIsNotCounted(t *testing.T) {
	r, from, to := twoPartitions(t, Limits{})
	r.withRoom() // a start that finds stored rows does not see all inboxes, and keeps the count (docs/adr/0071)
	r.program["go"] = sendTo("add", to[0])
	r.mustCall(from, "go")
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(to[0]), Handler: "add"}), "")
	var inputs []msg.Fingerprint
	for _, turn := range r.turns {
		if turn.Message.Handler == "add" {
			inputs = append(inputs, turn.Fingerprint())
		}
	}
	if len(inputs) != 2 {
		t.Fatalf("got %d turns, want 2", len(inputs))
	}
	p := r.rebuild(1)
	r.out.Reset()
	p.Recover(r.now, 1, inputs, &r.out)
	recorded := slices.ContainsFunc(r.out.Records, func(r *msg.Record) bool { return len(r.Attempts) > 0 })
	if n := p.attempts.Len(); n != 0 || recorded {
		t.Fatalf("got %d counts, and a record of attempts %t; want neither", n, recorded)
	}
}

// If a caller waits, the panic is the outcome.
func TestPanicIsRetriedWithGrowingPausesIfNoCallerWaits(t *testing.T) {
	r, from, to := twoPartitions(t, Limits{AttemptsMax: 4, RetryDelay: time.Second, RetryDelayMax: 3 * time.Second})
	var at []time.Duration
	r.program["slow"] = func(turn *msg.Turn) *msg.Outcome {
		at = append(at, time.Duration(turn.Now-startTime))
		if int(turn.Attempt) != len(at) {
			t.Errorf("attempt %d: got number %d", len(at), turn.Attempt)
		}
		return panicking(nil)
	}
	r.program["go"] = sendTo("slow", to[0])
	r.mustCall(from, "go")
	r.advance(time.Minute)
	for n, least := range []time.Duration{0, time.Second, 2 * time.Second, 3 * time.Second} {
		if n > 0 && n < len(at) && at[n]-at[n-1] < least {
			t.Errorf("attempt %d began %v after the one before, want at least %v", n+1, at[n]-at[n-1], least)
		}
	}
	if len(at) != 4 || r.partitions[1].deadLetters.Len() != 1 {
		t.Fatalf("got %d attempts and %d dead letters, want 4 and 1", len(at), r.partitions[1].deadLetters.Len())
	}
	at = nil
	want(t, r.call(msg.Request{Target: ref(to[0]), Handler: "slow"}), msg.CodePanic)
	if len(at) != 1 {
		t.Fatalf("the call ran %d times, want once", len(at))
	}
	at = nil
	r.program["go2"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tail: &msg.Outgoing{Target: ref(to[0]), Handler: "slow"}}
	}
	want(t, r.call(msg.Request{Target: ref(from), Handler: "go2"}), msg.CodePanic)
	if len(at) != 1 {
		t.Fatalf("the tail call ran %d times, want once", len(at))
	}
}

// The count is in the log before the second run begins.
func TestAttemptsAreCountedAcrossCrashes(t *testing.T) {
	r, from, to := twoPartitions(t, Limits{AttemptsMax: 5})
	var attempts []uint32
	r.program["slow"] = func(turn *msg.Turn) *msg.Outcome {
		attempts = append(attempts, turn.Attempt)
		return panicking(nil)
	}
	r.program["go"] = sendTo("slow", to[0])
	r.mustCall(from, "go")
	r.advance(150 * time.Millisecond)
	if len(attempts) != 2 {
		t.Fatalf("got %d attempts, want 2", len(attempts))
	}
	r.sameAfterReplay()
	r.restart(nil)
	r.advance(time.Minute)
	// No executor has noted the second attempt, so it is made again.
	if got := fmt.Sprint(attempts); got != "[1 2 2 3 4 5]" {
		t.Fatalf("got attempts %v, want 1 2 2 3 4 5", got)
	}
}

// The workflow that waits for it gets the error. Other activities go on.
func TestActivityThatKillsTheProcessIsQuarantined(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 3})
	r.startFlow("w", action{Do: "activity", Name: "deadly"})
	r.startFlow("other", action{Do: "activity", Name: "harmless"})
	kills := 0
	for ; kills < 10 && r.isRequested("deadly"); kills++ {
		r.restart([]msg.Fingerprint{r.taskOf("deadly").Fingerprint()})
		r.advance(time.Second)
	}
	if kills != 3 {
		t.Errorf("the activity ran in %d processes, want 3", kills)
	}
	r.wantCompleted("w", msg.CodeQuarantined)
	r.performed("harmless", msg.TaskOutcome{Output: body("fine")})
	if got := r.describe("other"); got.Status != msg.WorkflowCompleted {
		t.Errorf("the other workflow is %s, want completed", got.Status)
	}
	r.sameAfterReplay()
}

// No workflow waits for it, so an operator may redeliver it.
func TestSentActivityThatKillsTheProcessBecomesADeadLetter(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 3}, thing("add"))
	r.program["add"] = func(turn *msg.Turn) *msg.Outcome {
		o := add(turn)
		o.Tasks = []msg.Task{{Activity: "mail"}}
		return o
	}
	r.mustCall("x", "add")
	for kills := 0; r.isRequested("mail"); kills++ {
		if kills == 3 {
			t.Fatal("the activity is requested again after three crashes")
		}
		r.restart([]msg.Fingerprint{r.taskOf("mail").Fingerprint()})
		r.advance(time.Second)
	}
	letters := r.call(msg.Request{Operation: msg.OperationDeadLetters, Target: ref("x")}).DeadLetters
	if len(letters) != 1 || letters[0].Message.Handler != "mail" || !strings.Contains(letters[0].Reason, msg.CodeQuarantined) {
		t.Fatalf("got dead letters %+v, want the mail", letters)
	}
	want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID}), "")
	if !r.isRequested("mail") {
		t.Error("the activity was redelivered and is not requested")
	}
	r.sameAfterReplay()
}

func TestActivityThatReturnsClearsItsCountOfAttempts(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 3})
	r.startFlow("w", action{Do: "activity", Name: "slow", Task: msg.Task{Retry: msg.Retry{First: time.Second}}})
	for n := range 10 {
		if !r.isRequested("slow") {
			t.Fatalf("after %d crashes the activity is not requested", n)
		}
		r.restart([]msg.Fingerprint{r.taskOf("slow").Fingerprint()})
		r.advance(time.Second)
		r.performed("slow", busyWith(errBusy))
		r.advance(2 * time.Minute)
	}
	if got := r.describe("w"); got.Status != msg.WorkflowRunning {
		t.Errorf("the workflow is %s, want running", got.Status)
	}
	if n := r.partitions[r.place(flowRef("w"))].attempts.Len(); n != 0 {
		t.Errorf("got %d counts of attempts, want none", n)
	}
	r.sameAfterReplay()
}

func (r *rig) isRequested(activity string) bool { return r.taskOf(activity) != nil }

// taskOf returns the requested attempt of an activity, or nil.
func (r *rig) taskOf(activity string) *msg.TaskRun {
	for n := range r.tasks {
		if run := r.tasks[n].run; run.Task.Activity == activity {
			return run
		}
	}
	return nil
}

func TestSurvivalEndsTheRowOfCrashesOfItsOwnTask(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 3})
	r.startFlow("healthy", action{Do: "activity", Name: "follow"})
	r.startFlow("w", action{Do: "activity", Name: "deadly"})
	beat := func(o *msg.TaskOutcome) {
		for _, a := range r.tasks {
			if a.run.Target == o.Target {
				r.step(a.partition, msg.Command{Kind: msg.CommandHeartbeat, Task: o})
			}
		}
	}
	first := r.taskOf("follow")
	if first.Blamed {
		t.Error("the first attempt is blamed")
	}
	beat(&msg.TaskOutcome{Target: first.Target, Name: first.Task.Name(), Attempt: 1, Output: body("7")})
	for crash := range 3 {
		beat(r.taskOf("follow").Survival())
		stale := r.taskOf("deadly").Survival()
		stale.Attempt++
		beat(stale)
		r.sameAfterReplay()
		r.restart([]msg.Fingerprint{first.Fingerprint(), r.taskOf("deadly").Fingerprint()})
		r.advance(time.Second)
		if next := r.taskOf("follow"); !next.Blamed || next.Task.Attempt != 1 || string(next.Task.Detail.Body) != "7" {
			t.Fatalf("crash %d: got %+v, want attempt 1, blamed and with its detail", crash, next)
		}
	}
	r.wantCompleted("w", msg.CodeQuarantined)
}
