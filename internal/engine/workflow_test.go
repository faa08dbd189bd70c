package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a workflow takes each of its steps once, also after crashes. Method: scripts that an
// interpreter runs from the journal, on partitions that are driven by hand.

func newFlowRig(t *testing.T, limits Limits) *rig {
	r := newRig(t, 4, limits, thing("add", "get"), flow)
	r.program["add"], r.program["get"] = add, get
	r.program[msg.HandlerRun], r.program["said"] = interpret, interpret
	return r
}

func flowRef(id string) msg.Ref { return msg.Ref{Kind: "flow", Key: id} }

// startFlow starts a workflow with a script, and waits for its outcome.
func (r *rig) startFlow(id string, actions ...action) *caller {
	r.t.Helper()
	return r.request(msg.Request{Target: flowRef(id), Handler: msg.HandlerRun, Payload: script(actions...)})
}

// submitFlow starts a workflow with a script. No caller waits for its outcome.
func (r *rig) submitFlow(id string, actions ...action) {
	r.t.Helper()
	want(r.t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: msg.HandlerRun, Payload: script(actions...)}), "")
}

func (r *rig) describe(id string) *msg.Workflow {
	r.t.Helper()
	w := r.call(msg.Request{Operation: msg.OperationDescribe, Target: flowRef(id)}).Workflow
	if w == nil {
		r.t.Fatalf("there is no workflow %s", id)
	}
	return w
}

func (r *rig) signal(id, text string) msg.Reply {
	r.t.Helper()
	return r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: "ping", Payload: body(text)})
}

func (r *rig) operate(op msg.Operation, id string) msg.Reply {
	r.t.Helper()
	q := msg.Request{Operation: op, Target: flowRef(id)}
	if op == msg.OperationRestart {
		q.Restart = msg.RestartForce
	}
	return r.call(q)
}

// performed ends the requested attempt of an activity.
func (r *rig) performed(activity string, o msg.TaskOutcome) {
	r.t.Helper()
	for n, a := range r.tasks {
		if a.run.Task.Activity != activity {
			continue
		}
		r.tasks = append(r.tasks[:n], r.tasks[n+1:]...)
		o.Target, o.Name, o.Attempt = a.run.Target, a.run.Task.Name(), a.run.Task.Attempt
		r.step(a.partition, msg.Command{Kind: msg.CommandTask, Task: &o})
		return
	}
	r.t.Fatalf("activity %s was not requested; requested are %+v", activity, r.tasks)
}

// performAll ends all requested activities with one output, for some seconds.
func (r *rig) performAll(seconds int, output string) {
	r.t.Helper()
	for range seconds {
		r.advance(time.Second)
		for len(r.tasks) > 0 {
			r.performed(r.tasks[0].run.Task.Activity, msg.TaskOutcome{Output: body(output)})
		}
	}
}

// wantOutput fails the test unless a reply has the output of a script.
func wantOutput(t *testing.T, reply msg.Reply, output string) {
	t.Helper()
	wantResult(t, reply, fmt.Sprintf("%q", output))
}

// wantCompleted fails the test unless the script of a workflow has completed with an output.
func (r *rig) wantCompleted(id, output string) {
	r.t.Helper()
	if w := r.describe(id); w.Status != msg.WorkflowCompleted || string(w.Output.Body) != fmt.Sprintf("%q", output) {
		r.t.Errorf("workflow %s: got %s with output %s, want completed with %q", id, w.Status, w.Output.Body, output)
	}
}

func TestWorkflowWaitsForEachOfItsSteps(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "call", Name: "x"}, action{Do: "call", Name: "x"}, action{Do: "read", Name: "x"}, action{Do: "exists", Name: "x"},
		action{Do: "delete", Name: "x"}, action{Do: "exists", Name: "x"}, action{Do: "activity", Name: "pay"}, action{Do: "sleep", For: time.Hour},
		action{Do: "await"}, action{Do: "child", Name: "c", Sub: []action{{Do: "call", Name: "y"}}}, action{Do: "send", Name: "z"})
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	r.advance(time.Hour - time.Second)
	if !a.isWaiting() || r.describe("w").Status != msg.WorkflowRunning {
		t.Fatal("the workflow did not wait for its timer")
	}
	r.advance(2 * time.Second)
	want(t, r.signal("w", "hello"), "")
	wantOutput(t, a.reply(t), `1 2 2 true  false paid  hello "1"`)
	if got := r.describe("w"); got.Status != msg.WorkflowCompleted || got.EndedAt != r.now || got.StartedAt != startTime {
		t.Errorf("got %+v, want that it has just completed", got)
	}
	r.wantRoot("z", "1")
	r.sameAfterReplay()
}

func TestWorkflowSurvivesACrashAfterEachRecord(t *testing.T) {
	begin := func(t *testing.T) *rig { return newFlowRig(t, Limits{}) }
	crashAfterEachRecord(t, begin, func(t *testing.T, r *rig) {
		r.submitFlow("w",
			action{Do: "activity", Name: "pay", Start: true}, action{Do: "call", Name: "x", Start: true}, action{Do: "sleep", For: time.Second, Start: true},
			action{Do: "gather"}, action{Do: "child", Name: "c", Sub: []action{{Do: "call", Name: "y"}, {Do: "activity", Name: "ship"}}},
			action{Do: "await"}, action{Do: "again", Sub: []action{{Do: "call", Name: "x"}, {Do: "await"}, {Do: "send", Name: "z"}}})
		for _, text := range []string{"first", "second"} {
			want(t, r.signal("w", text), "")
		}
		r.performAll(20, "done")
		r.wantCompleted("w", "2 second")
		r.wantRoot("x", "2")
		r.wantRoot("y", "1")
		r.wantRoot("z", "1")
	})
}

func TestStartsWithOneIDAndInputAreOneWorkflow(t *testing.T) {
	r := newFlowRig(t, Limits{})
	actions := []action{{Do: "await"}}
	first, second := r.startFlow("w", actions...), r.startFlow("w", actions...)
	other := r.startFlow("w", action{Do: "fail"}).reply(t)
	want(t, other, msg.CodeConflict)
	if place := `in [0]["Do"] it has "await", the request has "fail"`; !strings.Contains(other.Err.Message, place) {
		t.Errorf("%q does not show the difference %s", other.Err.Message, place)
	}
	reject := msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(actions...), OnConflict: msg.ConflictReject}
	want(t, r.call(reject), msg.CodeConflict)
	reject.Operation = msg.OperationSubmit
	want(t, r.call(reject), msg.CodeConflict)
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script()}), msg.CodeConflict)
	r.signal("w", "go")
	wantOutput(t, first.reply(t), "go")
	wantOutput(t, second.reply(t), "go")
	wantOutput(t, r.startFlow("w", actions...).reply(t), "go")

	replaced := r.startFlow("v", action{Do: "await"})
	fresh := r.request(msg.Request{Target: flowRef("v"), Handler: msg.HandlerRun, Payload: script(), OnConflict: msg.ConflictReplace})
	want(t, replaced.reply(t), msg.CodeCancelled)
	wantOutput(t, fresh.reply(t), "")
	r.sameAfterReplay()
}

func TestSignalsWaitForTheStartAndAreRefusedAfterTheEnd(t *testing.T) {
	r := newFlowRig(t, Limits{})
	for _, text := range []string{"a", "b"} {
		want(t, r.signal("w", text), "")
	}
	r.restart(nil)
	a := r.startFlow("w", action{Do: "await"}, action{Do: "await"}, action{Do: "await"})
	r.signal("w", "c")
	wantOutput(t, a.reply(t), "a b c")
	want(t, r.signal("w", "late"), msg.CodeConflict)
	r.sameAfterReplay()
}

func TestQueryRunsBetweenTurnsAndWritesNoRecord(t *testing.T) {
	r := newFlowRig(t, Limits{})
	query := msg.Request{Target: flowRef("w"), Handler: "said"}
	want(t, r.call(query), msg.CodeNotFound)
	r.startFlow("w", action{Do: "call", Name: "x"}, action{Do: "await"})
	records := len(r.log)
	wantResult(t, r.call(query), "1 steps, 1 outcomes")
	r.signal("w", "end")
	wantResult(t, r.call(query), "1 steps, 1 outcomes")
	want(t, r.call(msg.Request{Target: flowRef("w"), Handler: "ping"}), msg.CodeInvalidArgument)
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: "said"}), msg.CodeInvalidArgument)
	if len(r.log)-records > 3 { // the records of the signal and its turn
		t.Errorf("got %d records, want at most 3: queries write none", len(r.log)-records)
	}
}

func TestCancelledWorkflowDecidesHowItEnds(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "child", Name: "c", Sub: []action{{Do: "await"}}})
	b := r.startFlow("v", action{Do: "cancel", Name: "c"})
	wantOutput(t, b.reply(t), "")
	wantOutput(t, a.reply(t), msg.CodeCancelled) // the parent goes on
	if got := r.describe("c").Status; got != msg.WorkflowCancelled {
		t.Errorf("got %s, want cancelled", got)
	}
	c := r.startFlow("u", action{Do: "await"})
	for range 2 {
		want(t, r.operate(msg.OperationCancel, "u"), "")
	}
	want(t, c.reply(t), msg.CodeCancelled)
	want(t, r.operate(msg.OperationCancel, "v"), msg.CodeConflict)
	want(t, r.operate(msg.OperationCancel, "unknown"), msg.CodeNotFound)
	r.sameAfterReplay()
}

func TestTerminationEndsAWorkflowItsStepsAndItsChildren(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "activity", Name: "pay", Start: true}, action{Do: "sleep", For: time.Hour, Start: true},
		action{Do: "child", Name: "c", Sub: []action{{Do: "await"}}})
	if len(r.tasks) != 1 {
		t.Fatalf("got tasks %+v, want one", r.tasks)
	}
	want(t, r.operate(msg.OperationTerminate, "w"), "")
	want(t, a.reply(t), msg.CodeCancelled)
	if got := r.describe("w").Status; got != msg.WorkflowTerminated {
		t.Errorf("got %s, want terminated", got)
	}
	if got := r.describe("c").Status; got != msg.WorkflowCancelled {
		t.Errorf("got child %s, want cancelled", got)
	}
	if len(r.interrupted) != 1 {
		t.Errorf("got %d interrupted activities, want 1", len(r.interrupted))
	}
	r.performed("pay", msg.TaskOutcome{}) // too late
	r.advance(2 * time.Hour)
	r.sameAfterReplay()
}

func TestWorkflowCanBeTerminatedDuringATurnAndWhileParked(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 1})
	r.holding[msg.HandlerRun] = true
	a := r.startFlow("w")
	want(t, r.operate(msg.OperationTerminate, "w"), "")
	want(t, a.reply(t), msg.CodeCancelled)
	r.finishHeld(msg.HandlerRun) // its outcome comes too late

	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "the journal does not fit", Park: true} }
	r.startFlow("v")
	reply := r.operate(msg.OperationDescribe, "v")
	if len(reply.Parked) != 1 || !strings.Contains(reply.Parked[0].Reason, "does not fit") {
		t.Fatalf("got parked %+v, want one with the reason", reply.Parked)
	}
	want(t, r.operate(msg.OperationTerminate, "v"), "")
	if got := len(r.operate(msg.OperationDescribe, "v").Parked); got != 0 {
		t.Error("the terminated workflow is still parked")
	}
	r.sameAfterReplay()
}

func TestPausedWorkflowTakesNoStep(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.startFlow("w", action{Do: "activity", Name: "pay"}, action{Do: "await"})
	want(t, r.operate(msg.OperationPause, "w"), "")
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	r.signal("w", "go")
	r.restart(nil)
	wantResult(t, r.call(msg.Request{Target: flowRef("w"), Handler: "said"}), "1 steps, 0 outcomes")
	if len(r.tasks) != 0 {
		t.Error("an activity with an outcome was requested again")
	}
	want(t, r.operate(msg.OperationResume, "w"), "")
	r.wantCompleted("w", "paid go")
	r.sameAfterReplay()
}

func TestRestartedWorkflowBeginsAgainWithItsInput(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "call", Name: "x"}, action{Do: "activity", Name: "pay"})
	run := r.describe("w").Run
	want(t, r.operate(msg.OperationRestart, "w"), "")
	if got := r.describe("w").Run; got <= run {
		t.Errorf("got run %d, want one after %d", got, run)
	}
	r.performed("pay", msg.TaskOutcome{Output: body("old")}) // of the first run
	r.performed("pay", msg.TaskOutcome{Output: body("new")})
	wantOutput(t, a.reply(t), "2 new")
	want(t, r.operate(msg.OperationRestart, "w"), "")
	r.performed("pay", msg.TaskOutcome{Output: body("again")})
	r.wantCompleted("w", "3 again")
	r.sameAfterReplay()
}

func TestWorkflowTerminatedBeforeItsFirstStepCanBeRestarted(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.holding["w"] = true // its start is recorded, and none of its steps
	r.startFlow("w", action{Do: "activity", Name: "pay"})
	want(t, r.operate(msg.OperationTerminate, "w"), "")
	r.holding["w"] = false
	r.sameAfterReplay()
	r.restart(nil)
	if got := r.describe("w").Status; got != msg.WorkflowTerminated {
		t.Fatalf("got %s, want terminated", got)
	}
	want(t, r.operate(msg.OperationRestart, "w"), "")
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	r.wantCompleted("w", "paid")
	r.sameAfterReplay()
}

func TestPromiseIsCompletedOnce(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "promise", Start: true}, action{Do: "promise", Start: true}, action{Do: "gather"})
	tag := msg.PromiseTag(r.describe("w").Seed)
	resolve := func(step msg.StepNumber, run msg.Index, value string, err *msg.Error) msg.Reply {
		t.Helper()
		id := msg.PromiseID{Target: flowRef("w"), Run: run, Step: step, Tag: tag}
		return r.call(msg.Request{Operation: msg.OperationResolve, Target: id.Target, Promise: id, Payload: body(value), Err: err})
	}
	run := r.describe("w").Run
	want(t, resolve(1, run+1, "x", nil), msg.CodeConflict)
	want(t, resolve(1, run, "yes", nil), "")
	want(t, resolve(1, run, "no", nil), msg.CodeConflict)
	want(t, resolve(2, run, "", &msg.Error{Code: "denied", Class: msg.ClassDenied, Message: "no"}), "")
	wantOutput(t, a.reply(t), "yes denied")
	want(t, resolve(2, run, "", nil), msg.CodeConflict)
	r.sameAfterReplay()
}

func TestTailCallAnswersTheCallersOfTheWorkflow(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "tail", Name: "x"})
	want(t, a.reply(t), "")
	if got := string(a.replies[0].Payload.Body); got != "1" {
		t.Errorf("got %s, want the answer 1 of the entity", got)
	}
	b := r.startFlow("v", action{Do: "child", Name: "u", Sub: []action{{Do: "tail", Name: "x"}}})
	wantOutput(t, b.reply(t), "2")
}

func TestOnlyEndedWorkflowsAreForgottenAfterTheirRetention(t *testing.T) {
	r := newFlowRig(t, Limits{WorkflowRetention: time.Hour})
	r.startFlow("w")
	b := r.startFlow("v", action{Do: "await"})
	r.advance(30 * time.Minute)
	r.restart(nil)
	r.advance(29 * time.Minute)
	if got := r.describe("w").Status; got != msg.WorkflowCompleted {
		t.Errorf("got %s, want completed", got)
	}
	r.advance(2 * time.Minute)
	if r.operate(msg.OperationDescribe, "w").Found {
		t.Error("the workflow is found after its retention")
	}
	r.signal("v", "end")
	if got := r.describe("v").Status; got != msg.WorkflowCompleted || !b.isWaiting() {
		t.Errorf("got %s, want completed", got)
	}
	r.sameAfterReplay()
}

// The tombstone has neither the journal nor the output of the workflow.
func TestTombstoneReservesTheIDOfAWorkflow(t *testing.T) {
	kept := flow
	kept.Tombstones = true
	r := newRig(t, 2, Limits{WorkflowRetention: time.Hour}, kept, thing("add", "get"))
	r.program["add"], r.program["get"], r.program[msg.HandlerRun] = add, get, interpret
	wantOutput(t, r.startFlow("w", action{Do: "call", Name: "x"}).reply(t), "1")
	r.advance(2 * time.Hour)
	for range 2 {
		for name, a := range map[string]*caller{
			"the same input":                 r.startFlow("w", action{Do: "call", Name: "x"}),
			"another input":                  r.startFlow("w", action{Do: "call", Name: "y"}),
			"a submission":                   r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(action{Do: "call", Name: "x"})}),
			"a start that rejects conflicts": r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, OnConflict: msg.ConflictReject}),
		} {
			if got := a.reply(t); got.Err == nil || got.Err.Code != msg.CodeConflict {
				t.Errorf("%s: got %+v, want %s", name, got, msg.CodeConflict)
			}
		}
		if w := r.describe("w"); w.Status != msg.WorkflowCompleted || len(w.Output.Body) > 0 || !w.Tombstone {
			t.Errorf("got %+v, want only that it has completed", w)
		}
		if got := r.call(msg.Request{Operation: msg.OperationDescribe, Target: flowRef("w"), Wait: true}); got.Err == nil || got.Err.Code != msg.CodeNotFound {
			t.Errorf("the result: got %+v, want %s", got, msg.CodeNotFound)
		}
		if got := r.signal("w", "late"); got.Err == nil || got.Err.Code != msg.CodeConflict {
			t.Errorf("a signal: got %+v, want a conflict", got)
		}
		r.advance(100 * time.Hour)
		r.restart(nil)
	}
	r.sameAfterReplay()
}

func TestListReturnsWorkflowsWithAStatus(t *testing.T) {
	r := newFlowRig(t, Limits{})
	ids := map[msg.Partition][]string{}
	for n := range 20 {
		id := fmt.Sprintf("w%02d", n)
		if n%2 == 0 {
			r.startFlow(id)
		} else {
			r.startFlow(id, action{Do: "await"})
		}
		ids[r.place(flowRef(id))] = append(ids[r.place(flowRef(id))], id)
	}
	for p := range ids {
		reply := r.list(p, msg.Request{Target: msg.Ref{Kind: "flow"}, Limit: 100, Status: msg.WorkflowRunning})
		var want []string
		for _, id := range ids[p] {
			if strings.ContainsAny(id[2:], "13579") {
				want = append(want, id)
			}
		}
		if fmt.Sprint(reply.Keys) != fmt.Sprint(want) || len(reply.Workflows) != len(want) {
			t.Errorf("partition %d: got %v with %d, want %v", p, reply.Keys, len(reply.Workflows), want)
		}
	}
}

func TestTurnThatEndsTheProcessParksItsWorkflow(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 3})
	r.holding[msg.HandlerRun] = true
	r.startFlow("w", action{Do: "await"})
	for range 3 {
		last := r.turns[len(r.turns)-1]
		r.restart([]msg.Fingerprint{last.Fingerprint()})
	}
	reply := r.operate(msg.OperationDescribe, "w")
	if len(reply.Parked) != 1 || !strings.Contains(reply.Parked[0].Reason, "the process ended") {
		t.Fatalf("got parked %+v, want the reason that the process ended", reply.Parked)
	}
	if got := len(r.turns); got != 3 {
		t.Errorf("got %d turns, want 3", got)
	}
}

func TestDeliveriesAreRepeatedAfterAFault(t *testing.T) {
	r := newFlowRig(t, Limits{})
	a := r.startFlow("w", action{Do: "await"}, action{Do: "await"}, action{Do: "activity", Name: "pay"})
	faults := 2
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		if faults > 0 {
			faults--
			return &msg.Outcome{Fault: "not now"}
		}
		return interpret(turn)
	}
	r.signal("w", "a")
	r.signal("w", "b")
	r.advance(time.Second)
	r.performed("pay", msg.TaskOutcome{})
	wantOutput(t, a.reply(t), "a b ")
	r.sameAfterReplay()
}

func TestRunOutlastsAPassingFault(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 2})
	a := r.startFlow("w", action{Do: "await"})
	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "not yet", Passing: true} }
	r.signal("w", "a")
	r.advance(time.Minute)
	if got := r.describe("w").Status; got != msg.WorkflowRunning {
		t.Fatalf("got %s, want running", got)
	}
	r.program[msg.HandlerRun] = interpret
	r.advance(time.Minute)
	wantOutput(t, a.reply(t), "a")
	r.sameAfterReplay()
}

func TestSignalWithoutHandlerBecomesADeadLetter(t *testing.T) {
	r := newFlowRig(t, Limits{})
	served := r.config.Kinds
	old := flow
	old.Handlers = append(slices.Clone(flow.Handlers), msg.Handler{Name: "old", Mode: msg.ModeSignal})
	r.config.Kinds = []msg.Kind{served[0], old}
	r.restart(nil)
	r.startFlow("w", action{Do: "await"})
	r.program["add"] = func(turn *msg.Turn) *msg.Outcome {
		o := add(turn)
		o.Sends = []msg.Outgoing{{Target: flowRef("w"), Handler: "old"}, {Target: flowRef("w"), Handler: "ping", Payload: body("end")},
			{Target: flowRef("w"), Handler: "ping"}}
		return o
	}
	r.crashAfter = 1 // while the messages are on their way
	r.config.Kinds = served
	r.mustCall("x", "add")
	if got := r.describe("w").Status; got != msg.WorkflowCompleted {
		t.Errorf("got %s, want completed", got)
	}
	p := r.partitions[r.place(flowRef("w"))]
	if got := p.deadLetters.Len(); got != 2 { // the unknown signal, and the one after the end
		t.Errorf("got %d dead letters, want 2", got)
	}
}

func TestInvocationOfSignalEndsWhenItIsDelivered(t *testing.T) {
	r := newFlowRig(t, Limits{})
	id := r.signal("w", "early").Invocation
	waiting := r.request(msg.Request{Operation: msg.OperationResult, Invocation: id, Wait: true})
	r.submitFlow("w", action{Do: "await"})
	if pending := r.partitions[id.Partition()].answers.Pending.Len; pending != 0 {
		t.Fatalf("got %d pending invocations, want none: they are never pruned", pending)
	}
	if got := waiting.reply(t).Status; got != msg.StatusCompleted {
		t.Errorf("got status %s, want completed", got)
	}
	r.sameAfterReplay()
}
