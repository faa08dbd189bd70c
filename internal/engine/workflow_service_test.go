package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Goal: the id of an invocation has one run, at the time of its first start. Method: scripts in a foreign kind.

func foreignRig(t *testing.T) *rig {
	kind := flow
	kind.Foreign, kind.Retention = true, 2*time.Hour
	object := thing("get", "do", msg.HandlerReplied)
	object.Name = objectKind
	r := newRig(t, 4, Limits{WaitersMax: 2}, thing("add", "get", "do", msg.HandlerReplied), object, kind)
	r.program["add"], r.program[msg.HandlerReplied], r.program[msg.HandlerRun] = add, add, interpret
	return r
}

// attachFrom lets an entity attach to run w. Its count grows now, and again with the reply.
func (r *rig) attachFrom(entity msg.Ref) {
	r.program["do"] = func(t *msg.Turn) *msg.Outcome {
		o := add(t)
		o.Sends = []msg.Outgoing{{Target: flowRef("w"), Handler: msg.HandlerRun, Step: 1}}
		return o
	}
	r.call(msg.Request{Target: entity, Handler: "do", Hidden: true})
}

func TestStartsJoinAnInvocationWithAnyInputAndTime(t *testing.T) {
	crashAfterEachRecord(t, foreignRig, func(t *testing.T, r *rig) {
		want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
		want(t, r.call(delayedStart(0, "y", msg.ConflictAttach)), "")
		r.advance(time.Hour - time.Second)
		r.wantStatus("w", "scheduled")
		r.advance(time.Second)
		want(t, r.call(delayedStart(9*time.Hour, "y", msg.ConflictAttach)), "")
		r.advance(time.Second)
		r.signalOnce("w", "go")
		r.wantCompleted("w", "1 go")
		r.advance(3 * time.Hour)
		r.advance(9 * time.Hour)
		r.wantRoot("x", "1")
		r.wantRoot("y", "")
	})
}

func TestAttachBeginsNoInvocation(t *testing.T) {
	r := foreignRig(t)
	want(t, r.call(msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun}), msg.CodeNotFound)
	r.apply("x", msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("w"), Handler: msg.HandlerRun}}})
	if found, letters := r.operate(msg.OperationDescribe, "w").Found, r.allLetters(); found || len(letters) > 0 {
		t.Errorf("got a run: %t, and %d dead letters; want neither", found, len(letters))
	}
}

func TestObjectWaitsForARunningInvocationOnly(t *testing.T) {
	r := foreignRig(t)
	want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
	r.program["get"] = get
	object := msg.Ref{Kind: objectKind, Key: "o"}
	wantCount := func(count string) {
		t.Helper()
		if got := r.call(msg.Request{Target: object, Handler: "get", Hidden: true}); string(got.Payload.Body) != count {
			t.Errorf("got the count %q and error %v, want %s", got.Payload.Body, got.Err, count)
		}
	}
	r.attachFrom(object)
	wantCount("2")
	r.attachFrom(ref("other"))
	r.wantRoot("other", "1")
	r.advance(time.Hour)
	for range 3 { // more than WaitersMax
		r.attachFrom(object)
	}
	wantCount("5")
	want(t, r.signal("w", "go"), "")
	wantCount("8")
	r.wantRoot("other", "2")
}

func TestMessageCancelsAScheduledInvocationAtOnce(t *testing.T) {
	r := foreignRig(t)
	want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
	r.submitFlow("other", action{Do: "cancel", Name: "w"})
	r.wantStatus("w", "cancelled")
}

func TestInvocationRestartsOnlyFromItsBeginning(t *testing.T) {
	r := foreignRig(t)
	r.submitFlow("w", action{Do: "call", Name: "x"})
	want(t, r.stepOf(msg.OperationRestart, "w", 1), msg.CodeInvalidArgument)
	want(t, r.call(msg.Request{Operation: msg.OperationRestart, Target: flowRef("w"), Payload: script()}), msg.CodeInvalidArgument)
	want(t, r.operate(msg.OperationRestart, "w"), "")
	r.wantRoot("x", "2")
}

func TestCancellationEndsOnlyTheNextPauseOfAnInvocation(t *testing.T) {
	failed := msg.TaskOutcome{Err: msg.Errorf(msg.CodeUnavailable, "busy"), Retryable: true, Pause: time.Hour}
	for name, events := range map[string][]string{
		"in the pause": {"fail", "cancel"}, "in the attempt": {"cancel", "fail"}, "before a crash": {"fail", "cancel", "crash"},
	} {
		t.Run(name, func(t *testing.T) {
			r := foreignRig(t)
			r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome { // as the fold, it leaves a cancellation to the attempt
				if t.Entries > 0 {
					return &msg.Outcome{Run: t.Run}
				}
				return interpret(t)
			}
			r.submitFlow("w", action{Do: "activity", Name: "attempt"})
			for _, event := range events {
				switch event {
				case "fail":
					r.performed("attempt", failed)
				case "cancel":
					want(t, r.operate(msg.OperationCancel, "w"), "")
				default:
					r.tasks = nil
					r.restart(nil)
				}
			}
			r.advance(time.Second)
			r.performed("attempt", failed)
			if r.advance(time.Minute); r.isRequested("attempt") {
				t.Error("the attempt after the cancellation was followed by no pause")
			}
			r.sameAfterReplay()
		})
	}
}

func TestDetachRemovesOnlyTheCallerThatItNames(t *testing.T) {
	r := foreignRig(t)
	for _, caller := range []string{"a", "b"} {
		r.submitFlow(caller, action{Do: "child", Name: "w", Sub: []action{{Do: "await"}}})
	}
	for _, words := range []string{"", "a", "a 0 w", fmt.Sprint("a ", r.describe("a").Run, " w")} {
		for _, callee := range []string{"w", "absent"} {
			r.apply("x", msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef(callee), Kind: msg.MessageCancel, Payload: body("detach " + words)}}})
		}
	}
	if w := r.describe("w"); len(w.Callers) != 1 || w.Callers[0].Target.Key != "b" || w.Cancelling || len(r.allLetters()) > 0 {
		t.Errorf("got %+v and %d dead letters, want only the caller b", w, len(r.allLetters()))
	}
	r.sameAfterReplay()
}

// The step of a Go workflow has the argument of an invocation, or its outline, or nothing.
func TestErasedWorkflowTakesOnlyTheInvocationsThatItHasStarted(t *testing.T) {
	large := strings.Repeat("x", 2*msg.StepInputMax)
	whole := large[:msg.StepInputMax] // with more, it is as large as only early steps keep it
	own := msg.StarterOf(flowRef("p"))
	workflow, keyed := invoke.Input{Target: invoke.Target{Sort: invoke.SortWorkflow}}, invoke.Input{IdempotencyKey: "k"}
	for name, c := range map[string]struct {
		in           invoke.Input
		sent, stored string
		starter      msg.Starter
		spared       bool
	}{
		"started by another":    {workflow, `"ann"`, `"ann"`, msg.StarterOf(flowRef("q")), true},
		"older, shared id":      {workflow, `"ann"`, `"ann"`, msg.StarterUnrecorded, true},
		"older, unique id":      {invoke.Input{}, large, large, msg.StarterUnrecorded, false},
		"same argument":         {workflow, `"ann"`, `"ann"`, own, false},
		"no argument":           {workflow, "", "", own, false},
		"same outline":          {workflow, `["ann","` + large + `"]`, `["ann","` + large + `"]`, own, false},
		"unknown, unique id":    {invoke.Input{}, large, large, own, false},
		"other argument":        {workflow, `"ann"`, `"bob"`, own, true},
		"other idempotent call": {keyed, `"ann"`, `"bob"`, own, true},
		"only one argument":     {workflow, "", `"bob"`, own, true},
		"other outline":         {workflow, `["ann","` + large + `"]`, `["bob","` + large + `"]`, own, true},
		"same whole input":      {workflow, `["ann","` + whole + `"]`, `["ann","` + whole + `"]`, own, false},
		"other whole input":     {workflow, `["ann","` + whole + `"]`, `["bob","` + whole + `"]`, own, true},
		"unknown, shared id":    {workflow, large, large, own, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.in.ID, c.in.Headers, c.in.Argument = invoke.ID{1}, []msg.Header{{Name: "a", Value: "b"}}, []byte(c.stored)
			child := c.in.ID.Ref()
			step := msg.Step{Kind: msg.StepSend, Name: child.String() + " run", InputBytes: uint64(len(c.sent))}
			if len(c.sent) < len(large) {
				step.Input = body(c.sent)
			} else if v, ok := value.Of([]byte(c.sent), nil); ok {
				step.Input.Body = value.Outline(v, msg.StepInputMax)
			}
			kind := flow
			kind.Name, kind.Foreign = invoke.Kind, true
			r := newRig(t, 4, Limits{}, flow, kind).withRoom() // the starter is set only in memory
			r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome { return &msg.Outcome{Run: t.Run, Steps: []msg.Step{step}, Ended: true} }
			want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: child, Handler: msg.HandlerRun, Payload: c.in.Payload(), NotBefore: r.now.Add(time.Hour)}), "")
			r.instance(child).workflow().Starter = c.starter
			want(t, r.call(msg.Request{Operation: msg.OperationTerminate, Target: child}), "") // as by an interrupted erasure
			r.submitFlow("p")
			result := r.erase(flowRef("p"), "")
			erased := r.call(msg.Request{Operation: msg.OperationDescribe, Target: child}).Workflow
			if stays := erased != nil && !erased.IsErased(); stays != c.spared || (len(result.Spared) == 1) != c.spared {
				t.Errorf("got %+v, and the run stays: %t; want it spared: %t", result, stays, c.spared)
			}
		})
	}
}

func TestInvocationIsKeptForItsOwnRetention(t *testing.T) {
	for _, retention := range []time.Duration{time.Second, 9 * time.Hour} {
		r := foreignRig(t)
		r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
			return &msg.Outcome{Run: t.Run, Ended: true, Attributes: []msg.Header{{Name: invoke.AttributeRetention, Value: fmt.Sprintf("%q", retention)}}}
		}
		r.submitFlow("w")
		r.restart(nil)
		r.advance(retention - time.Millisecond)
		r.wantStatus("w", "completed")
		r.advance(time.Millisecond)
		if r.operate(msg.OperationDescribe, "w").Found {
			t.Errorf("the run has outlasted %v", retention)
		}
	}
}

func TestCancellationByAMessageResumesAnInvocation(t *testing.T) {
	crashAfterEachRecord(t, foreignRig, func(t *testing.T, r *rig) {
		want(t, r.call(delayedStart(0, "x", msg.ConflictAttach)), "")
		want(t, r.operate(msg.OperationPause, "w"), "")
		r.submitFlow("other", action{Do: "cancel", Name: "w"})
		r.wantStatus("w", "cancelled")
	})
}
