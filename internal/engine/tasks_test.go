package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: an activity is attempted according to its policy, and its outcome counts once. Method:
// attempts that the test ends by hand.

var errBusy = &msg.Error{Code: "busy", Class: msg.ClassUnavailable, Message: "later"}

func busyWith(err *msg.Error) msg.TaskOutcome { return msg.TaskOutcome{Err: err, Retryable: true} }

func TestActivityIsRetriedAccordingToItsPolicy(t *testing.T) {
	r := newFlowRig(t, Limits{})
	policy := msg.Task{Retry: msg.Retry{First: time.Second, Max: 3 * time.Second, FactorPercent: 200, Attempts: 4}}
	r.startFlow("w", action{Do: "activity", Name: "pay", Task: policy})
	for attempt, pause := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second} {
		if len(r.tasks) != 1 || r.tasks[0].run.Task.Attempt != uint32(attempt+1) {
			t.Fatalf("got %+v, want attempt %d", r.tasks, attempt+1)
		}
		token := r.tasks[0].run.Token()
		r.performed("pay", busyWith(errBusy))
		r.advance(pause - 100*time.Millisecond)
		if len(r.tasks) != 0 {
			t.Fatalf("attempt %d began early", attempt+2)
		}
		r.restart(nil)
		r.advance(200 * time.Millisecond)
		if len(r.tasks) != 1 || r.tasks[0].run.Token() != token || r.tasks[0].run.Task.Err.Code != "busy" {
			t.Fatalf("got %+v, want the same task with the last error", r.tasks)
		}
	}
	r.performed("pay", busyWith(errBusy))
	r.wantCompleted("w", "busy")
	r.sameAfterReplay()
}

func TestFinalErrorIsNotRetried(t *testing.T) {
	r := newFlowRig(t, Limits{})
	for _, o := range []msg.TaskOutcome{
		{Err: &msg.Error{Code: "declined", Class: msg.ClassDenied, Message: "no"}},
		{Err: &msg.Error{Code: "never", Class: msg.ClassFailed, Message: "no"}, Retryable: true},
	} {
		a := r.startFlow("w-"+o.Err.Code, action{Do: "activity", Name: "pay", Task: msg.Task{Retry: msg.Retry{Never: []string{"never"}}}})
		r.performed("pay", o)
		wantOutput(t, a.reply(t), o.Err.Code)
	}
}

func TestNoAttemptBeginsAfterTheDeadlineOfTheActivity(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "activity", Name: "pay", Task: msg.Task{Timeout: time.Minute, Deadline: startTime + msg.Time(10*time.Second)}})
	if got := r.tasks[0].run.Task.Timeout; got != 10*time.Second {
		t.Errorf("got timeout %v, want the 10s until the deadline", got)
	}
	r.advance(9950 * time.Millisecond)
	r.performed("pay", busyWith(errBusy))
	wantOutput(t, a.reply(t), "busy")

	r.startFlow("v", action{Do: "activity", Name: "pay", Task: msg.Task{Deadline: r.now + msg.Time(time.Second)}})
	r.tasks = nil // the process ends
	r.restart(nil)
	r.now += msg.Time(2 * time.Second)
	r.restart(nil)
	r.wantCompleted("v", msg.CodeDeadlineExceeded)
}

func TestAttemptWithAFaultDoesNotCount(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "activity", Name: "pay", Task: msg.Task{Retry: msg.Retry{Attempts: 1}}})
	records := len(r.log)
	for range 3 {
		r.performed("pay", msg.TaskOutcome{Fault: "it is not served"})
		wantParked(t, r, "activity pay is not bound: add its Handle to the app")
		r.advance(10 * time.Second)
	}
	if len(r.log) != records || r.tasks[0].run.Task.Attempt != 1 {
		t.Errorf("got %d records and attempt %d, want none and 1", len(r.log)-records, r.tasks[0].run.Task.Attempt)
	}
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	wantOutput(t, a.reply(t), "paid")
}

func TestOutcomeOfAnOldAttemptIsRefused(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "activity", Name: "pay"})
	first := r.tasks[0]
	r.performed("pay", busyWith(errBusy))
	r.advance(time.Second)
	late := msg.TaskOutcome{Target: first.run.Target, Name: first.run.Task.Name(), Attempt: 1, Output: body("late")}
	r.step(first.partition, msg.Command{Kind: msg.CommandTask, Task: &late})
	if !a.isWaiting() {
		t.Fatal("the outcome of the first attempt counted after its failure")
	}
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	wantOutput(t, a.reply(t), "paid")
}

func TestNextAttemptGetsTheDetailOfTheLastHeartbeat(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.startFlow("w", action{Do: "activity", Name: "copy"})
	beat := func(detail string) {
		a := r.tasks[0]
		r.step(a.partition, msg.Command{Kind: msg.CommandHeartbeat, Task: &msg.TaskOutcome{
			Target: a.run.Target, Name: a.run.Task.Name(), Attempt: a.run.Task.Attempt, Output: body(detail)}})
	}
	beat("10")
	beat("20")
	if len(r.tasks) != 1 {
		t.Fatalf("got attempts %+v after a heartbeat, want one", r.tasks)
	}
	r.restart(nil) // the attempt is made again
	if got := string(r.tasks[0].run.Task.Detail.Body); got != "20" {
		t.Errorf("got detail %q after a crash, want 20", got)
	}
	r.performed("copy", busyWith(errBusy))
	r.advance(time.Second)
	if got := string(r.tasks[0].run.Task.Detail.Body); got != "20" {
		t.Errorf("got detail %q in the next attempt, want 20", got)
	}
	r.sameAfterReplay()
}

func TestEntityCanSendActivitiesAndFailedOnesBecomeDeadLetters(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.program["add"] = func(turn *msg.Turn) *msg.Outcome {
		o := add(turn)
		o.Tasks = []msg.Task{{Activity: "mail", Input: body("hello")}, {Activity: "log"}}
		return o
	}
	r.mustCall("x", "add")
	r.mustCall("x", "add")
	if len(r.tasks) != 4 {
		t.Fatalf("got %d activities, want 4", len(r.tasks))
	}
	r.performed("log", msg.TaskOutcome{})
	r.restart(nil)
	r.advance(time.Second)
	if len(r.tasks) != 3 {
		t.Fatalf("got %d activities after a crash, want the 3 that had not ended", len(r.tasks))
	}
	r.performed("mail", msg.TaskOutcome{Err: &msg.Error{Code: "bounced", Class: msg.ClassFailed, Message: "no such address"}})
	p := r.partitions[r.place(ref("x"))]
	letters := r.call(msg.Request{Operation: msg.OperationDeadLetters, Target: ref("x")}).DeadLetters
	if len(letters) != 1 || letters[0].Message.Kind != msg.MessageActivityTask || letters[0].Message.Handler != "mail" {
		t.Fatalf("got dead letters %+v, want the mail", letters)
	}
	want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID}), "")
	for range 3 {
		r.performed(r.tasks[0].run.Task.Activity, msg.TaskOutcome{})
	}
	if got := p.stats.Tasks; got != 0 || p.deadLetters.Len() != 0 {
		t.Errorf("got %d tasks and %d dead letters, want none", got, p.deadLetters.Len())
	}
	r.sameAfterReplay()
}

func TestSentActivityOutlivesItsRun(t *testing.T) {
	mail, await := action{Do: "activity", Name: "mail", Start: true, Task: msg.Task{Silent: true}}, action{Do: "await"}
	for name, end := range map[string]func(*rig){
		"the run completes in the same turn": func(r *rig) { r.submitFlow("w", mail) },
		"the run fails later":                func(r *rig) { r.submitFlow("w", mail, await, action{Do: "fail"}); r.signal("w", "go") },
		"the run is terminated":              func(r *rig) { r.submitFlow("w", mail, await); r.operate(msg.OperationTerminate, "w") },
		"another run follows":                func(r *rig) { r.submitFlow("w", mail, action{Do: "again", Sub: []action{await}}) },
		"the run is deleted":                 func(r *rig) { r.submitFlow("w", mail); r.advance(2 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newFlowRig(t, Limits{WorkflowRetention: time.Hour})
			end(r)
			r.restart(nil)
			r.advance(time.Second)
			r.partitions[r.place(flowRef("w"))].verify()
			r.performed("mail", msg.TaskOutcome{Err: &msg.Error{Code: "bounced", Class: msg.ClassFailed, Message: "no such address"}})
			letters := r.call(msg.Request{Operation: msg.OperationDeadLetters, Target: flowRef("w")}).DeadLetters
			if len(letters) != 1 {
				t.Fatalf("got dead letters %+v, want the mail", letters)
			}
			want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID}), "")
			p := r.partitions[r.place(flowRef("w"))]
			p.verify()
			if r.performed("mail", msg.TaskOutcome{}); p.stats.Tasks != 0 {
				t.Errorf("got %d tasks, want none", p.stats.Tasks)
			}
			r.sameAfterReplay()
		})
	}
}

func TestWorkflowCanStopAnActivity(t *testing.T) {
	r := newFlowRig(t, Limits{})
	stop := false
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		o := interpret(turn)
		if stop {
			o.Stop = []msg.StepNumber{1}
			stop = false
		}
		return o
	}
	a := r.startFlow("w", action{Do: "activity", Name: "pay", Start: true}, action{Do: "await"}, action{Do: "await"})
	stop = true
	r.signal("w", "stop")
	if len(r.interrupted) != 1 || r.interrupted[0].Task.Activity != "pay" {
		t.Fatalf("got interrupted activities %+v, want pay", r.interrupted)
	}
	r.performed("pay", msg.TaskOutcome{Output: body("late")})
	r.signal("w", "end")
	wantOutput(t, a.reply(t), "stop end")
	r.sameAfterReplay()
}

func TestOneTurnGetsManyOutcomes(t *testing.T) {
	r := newFlowRig(t, Limits{})
	var actions []action
	for range 600 {
		actions = append(actions, action{Do: "activity", Name: "dig", Start: true})
	}
	a := r.startFlow("w", append(actions, action{Do: "gather"})...)
	r.holding[msg.HandlerRun] = true
	turns := len(r.turns)
	for len(r.tasks) > 0 {
		r.performed("dig", msg.TaskOutcome{})
	}
	r.finishHeld(msg.HandlerRun)
	want(t, a.reply(t), "")
	if got := len(r.turns) - turns; got > 5 {
		t.Errorf("600 outcomes took %d turns, want a few", got)
	}
	r.sameAfterReplay()
}
