package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: accepted inputs are finished in records of bounded size, and a value that is too large is an
// error at its source. Method: a small limit, and partitions that are driven by hand.

const valueMax = 10_000

func newSmallRig(t *testing.T) *rig { return newFlowRig(t, Limits{RecordBytesMax: valueMax}) }

func padded(text string, bytes int) string { return text + strings.Repeat(".", bytes-len(text)) }

// wantRecordsUpTo fails the test if the log has a larger record.
func (r *rig) wantRecordsUpTo(bytes int) {
	r.t.Helper()
	for _, l := range r.log {
		if len(l.bytes) > bytes {
			r.t.Errorf("record %d of partition %d has %d bytes, want at most %d", l.index, l.partition, len(l.bytes), bytes)
		}
	}
}

// abridged runs a script, and cuts the values that it gets to their text before the padding.
func abridged(t *msg.Turn) *msg.Outcome {
	o := interpret(t)
	o.Output.Body = []byte(strings.ReplaceAll(string(o.Output.Body), ".", ""))
	return o
}

func TestResultsThatArriveTogetherTakeSeveralTurns(t *testing.T) {
	crashAfterEachRecord(t, newSmallRig, func(t *testing.T, r *rig) {
		r.program[msg.HandlerRun] = abridged
		var actions []action
		for range 8 {
			actions = append(actions, action{Do: "activity", Name: "render", Start: true})
		}
		r.submitFlow("w", append(actions, action{Do: "gather"})...)
		want(t, r.operate(msg.OperationPause, "w"), "")
		r.performAll(2, padded("x", valueMax))
		want(t, r.operate(msg.OperationResume, "w"), "")
		r.performAll(2, padded("x", valueMax))
		r.wantCompleted("w", "x x x x x x x x")
		r.wantRecordsUpTo(valueMax + 1000)
	})
}

func TestStoredResultAboveTheLimitIsDelivered(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.program[msg.HandlerRun] = abridged
	r.submitFlow("w", action{Do: "activity", Name: "export"})
	want(t, r.operate(msg.OperationPause, "w"), "")
	r.performed("export", msg.TaskOutcome{Output: body(padded("x", 3*valueMax))})
	r.config.Limits.RecordBytesMax = valueMax
	r.restart(nil)
	want(t, r.operate(msg.OperationResume, "w"), "")
	r.wantCompleted("w", "x")
}

// lastError returns the error of the last delivery of the last turn.
func (r *rig) lastError() string {
	list := r.turns[len(r.turns)-1].Deliveries
	return list[len(list)-1].Err.Error()
}

func TestActivityWithTooLargeAValueFailsFinally(t *testing.T) {
	large := padded("x", valueMax+1)
	for name, c := range map[string]struct {
		kind    msg.CommandKind
		outcome msg.TaskOutcome
		want    string
	}{
		"result":    {msg.CommandTask, msg.TaskOutcome{Output: body(large)}, "the result of activity export has 10001 bytes, the limit is 10000"},
		"error":     {msg.CommandTask, msg.TaskOutcome{Err: &msg.Error{Code: "e", Message: large}, Retryable: true}, "the error of activity export has 10002 bytes"},
		"heartbeat": {msg.CommandHeartbeat, msg.TaskOutcome{Output: body(large)}, "the heartbeat of activity export has 10001 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSmallRig(t)
			a := r.startFlow("w", action{Do: "activity", Name: "export"})
			attempt, o := r.tasks[0], c.outcome
			o.Target, o.Name, o.Attempt = attempt.run.Target, attempt.run.Task.Name(), 1
			r.step(attempt.partition, msg.Command{Kind: c.kind, Task: &o})
			if o.Err != c.outcome.Err {
				t.Errorf("the engine has written %v into an outcome that its runner still reads", o.Err)
			}
			wantOutput(t, a.reply(t), msg.CodePayloadTooLarge)
			if got := r.lastError(); !strings.Contains(got, c.want) {
				t.Errorf("got error %q, want %q", got, c.want)
			}
			if interrupted := len(r.interrupted) > 0; interrupted != (c.kind == msg.CommandHeartbeat) {
				t.Errorf("got interrupted %v, want that only an attempt that still runs is", interrupted)
			}
			r.wantRecordsUpTo(valueMax / 2)
			r.sameAfterReplay()
		})
	}
}

func TestEntityGetsAnErrorForTooLargeAResultOfItsActivity(t *testing.T) {
	r := newRig(t, 1, Limits{RecordBytesMax: valueMax}, thing("go", "done"))
	r.program["go"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tasks: []msg.Task{{Activity: "export", Handler: "done"}, {Activity: "silent"}}}
	}
	r.program["done"] = func(t *msg.Turn) *msg.Outcome { return become(t.Message.Err.Code) }
	r.mustCall("a", "go")
	r.performAll(1, padded("x", valueMax+1))
	r.wantRoot("a", msg.CodePayloadTooLarge)
	if len(r.reports) > 0 {
		t.Errorf("got reports %+v, want none: the result of the silent activity has no receiver", r.reports)
	}
}

func TestStepWithTooLargeAnInputFails(t *testing.T) {
	r := newSmallRig(t)
	r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
		o := interpret(t)
		for n := range o.Sends {
			o.Sends[n].Payload = body(padded("x", valueMax+1))
		}
		for n := range o.Tasks {
			o.Tasks[n].Input = body(padded("x", valueMax+1))
		}
		return o
	}
	a := r.startFlow("w", action{Do: "activity", Name: "export"}, action{Do: "call", Name: "x"}, action{Do: "child", Name: "c"}, action{Do: "send", Name: "x"}, action{Do: "send", Name: "x"})
	wantOutput(t, a.reply(t), "payload_too_large payload_too_large payload_too_large")
	r.restart(nil)
	got := r.allLetters()
	if len(got) != 2 || !strings.Contains(got[0].Reason, "the input of add of thing/x has 10001 bytes") {
		t.Fatalf("got the dead letters %+v, want two of the sent messages", got)
	}
	want(t, r.redeliverLetter(got[0]), msg.CodeConflict)
	r.wantRoot("x", "")
	r.wantRecordsUpTo(valueMax / 2)
}

func TestRunWithTooLargeAnEndFails(t *testing.T) {
	large := padded("x", valueMax+1)
	for what, end := range map[string]msg.Outcome{
		"the result of workflow flow/w":        {Output: body(large)},
		"the error of workflow flow/w":         {Err: &msg.Error{Message: large}},
		"the input of the tail call of flow/w": {Tail: &msg.Outgoing{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: body(large)}},
	} {
		r := newSmallRig(t)
		r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { end.Ended = true; return &end }
		reply := r.startFlow("w").reply(t)
		if want(t, reply, msg.CodePayloadTooLarge); !strings.HasPrefix(reply.Err.Message, what+" has 10001 bytes") || r.describe("w").Status != msg.WorkflowFailed {
			t.Errorf("got %v, want a failed run with an error about %s", reply.Err, what)
		}
		r.wantRecordsUpTo(valueMax / 2)
	}
}

func TestManyCallersGetALargeResultInSeveralRecords(t *testing.T) {
	const parents = 6
	child := []action{{Do: "activity", Name: "render"}}
	crashAfterEachRecord(t, newSmallRig, func(t *testing.T, r *rig) {
		r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
			if t.Message.Target.Key == "c" {
				return interpret(t)
			}
			return abridged(t)
		}
		for n := range parents {
			r.submitFlow(fmt.Sprint(n), action{Do: "child", Name: "c", Sub: child})
		}
		r.performAll(2, padded("x", valueMax-2))
		for n := range parents {
			r.wantCompleted(fmt.Sprint(n), `"x"`)
		}
		r.wantRecordsUpTo(3*valueMax + 1000) // the delivery, the result, and one reply
	})
}

func TestTailCallCarriesMoreSignalsThanARecordHolds(t *testing.T) {
	const signals = 6
	last := make([]action, signals-1)
	for n := range last {
		last[n].Do = "await"
	}
	for name, c := range map[string]struct {
		id     string
		script []action
	}{
		"to the same id": {"w", []action{{Do: "again", Sub: []action{{Do: "await"}, {Do: "again", Sub: last}}}}},
		"to another id":  {"next", []action{{Do: "await"}, {Do: "again", Sub: last}}},
	} {
		t.Run(name, func(t *testing.T) {
			crashAfterEachRecord(t, newSmallRig, func(t *testing.T, r *rig) {
				r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
					o := abridged(t)
					if o.Tail != nil {
						o.Tail.Target = flowRef(c.id)
					}
					return o
				}
				r.submitFlow("w", append([]action{{Do: "activity", Name: "pay"}}, c.script...)...)
				for n := range signals - 1 {
					want(t, r.signal("w", padded(fmt.Sprint(n), valueMax)), "")
				}
				r.performAll(2, "paid")
				want(t, r.signal("w", "later"), "")
				r.advance(time.Second)
				r.wantCompleted(c.id, "1 2 3 4 later")
				r.wantRecordsUpTo(valueMax + msg.BatchBytes(valueMax) + 500)
			})
		})
	}
}

func TestUnfinishedTurnIsContinuedBeforeAnyInput(t *testing.T) {
	crashAfterEachRecord(t, newSmallRig, func(t *testing.T, r *rig) {
		r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
			if turn.Workflow.Unfinished && len(turn.Deliveries) > 0 {
				t.Errorf("an unfinished turn got the deliveries %+v", turn.Deliveries)
			}
			if turn.State.Fields == nil || turn.State.Fields.Len(msg.JournalField) < 3 {
				return &msg.Outcome{Unfinished: true}
			}
			return interpret(turn)
		}
		r.holding[msg.HandlerRun] = true
		r.submitFlow("w", action{Do: "await"})
		want(t, r.signal("w", "hello"), "")
		r.finishHeld(msg.HandlerRun)
		r.wantCompleted("w", "hello")
	})
}

func TestTextOfAPanicIsCut(t *testing.T) {
	r := newRig(t, 1, Limits{RecordBytesMax: valueMax, AttemptsMax: 1}, thing("go", "add"))
	r.program["go"] = sendTo("add", "b")
	r.program["add"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Panicked: true, Err: &msg.Error{Code: msg.CodePanic, Message: padded("oh", 10*valueMax)}}
	}
	r.mustCall("a", "go")
	reply := r.call(msg.Request{Target: ref("b"), Handler: "add"})
	if want(t, reply, msg.CodePanic); !strings.HasSuffix(reply.Err.Message, "… (100000 bytes)") {
		t.Errorf("got %.2000q, want the beginning and the size of the text", reply.Err.Message)
	}
	r.wantRecordsUpTo(valueMax / 2)
}

func TestStepLeavesFurtherLargeRecordsToATick(t *testing.T) {
	r := newSmallRig(t).withRoom()
	child := []action{{Do: "activity", Name: "render"}}
	r.submitFlow("c", child...)
	r.performAll(1, padded("x", valueMax-2))
	for n := range 20 { // starts that get the stored result, and are due together
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("c"), Handler: msg.HandlerRun, Payload: script(child...),
			NotBefore: r.now.Add(time.Minute), Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}}), "")
	}
	r.now = r.now.Add(time.Minute)
	before := len(r.log)
	r.stepOnly(r.place(flowRef("c")), msg.Command{Kind: msg.CommandTick})
	r.partitions[r.place(flowRef("c"))].verify()
	first := len(r.log) - before
	if r.drain(); first != 1 || len(r.log)-before != 20 {
		t.Errorf("got %d records in the first tick and %d in all, want 1 and 20", first, len(r.log)-before)
	}
}

func TestListOfRunsHasNoValues(t *testing.T) {
	r := newSmallRig(t)
	r.submitFlow("w", action{Do: "call", Name: "x"})
	list := r.call(msg.Request{Operation: msg.OperationList, Target: flowRef("w"), Limit: 10}).Workflows
	if len(list) != 1 || list[0].Status != msg.WorkflowCompleted || len(list[0].Output.Body) > 0 {
		t.Errorf("got %+v, want one completed run without its result", list)
	}
}

func TestOnlyAWideKindExceedsTheLimitOfAValue(t *testing.T) {
	for _, c := range []struct {
		wide           bool
		result, writes int
		want           string
	}{
		{false, valueMax, valueMax - 100, "kept"},
		{false, valueMax, valueMax + 1, "waits"},
		{true, 2 * valueMax, 7*valueMax/2 - 100, "kept"},
		{true, 2 * valueMax, 7*valueMax/2 + 1, "waits"},
		{true, 2*valueMax + 1, 0, msg.CodePayloadTooLarge},
	} {
		kind := thing("go", "done")
		kind.Wide = c.wide
		r := newRig(t, 1, Limits{RecordBytesMax: valueMax}, kind)
		r.program["go"] = func(*msg.Turn) *msg.Outcome {
			o := become("waits")
			o.Tasks = []msg.Task{{Activity: "export", Handler: "done"}}
			return o
		}
		r.program["done"] = func(t *msg.Turn) *msg.Outcome {
			if t.Message.Err != nil {
				return become(t.Message.Err.Code)
			}
			o := become("kept")
			o.Changes = []msg.Change{{Kind: msg.ChangePut, Field: "f", Key: "k", Value: make([]byte, c.writes)}}
			return o
		}

		r.mustCall("a", "go")
		r.performAll(1, padded("x", c.result))

		r.wantRoot("a", c.want)
		r.sameAfterReplay()
	}
}
