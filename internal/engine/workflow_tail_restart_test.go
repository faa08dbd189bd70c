package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a tail call to another id stays right if restarts and repeated signals meet it. Method: scripts
// on partitions that are driven by hand, with a crash after each record.

// finishNext gives the workflow "next" the signals that it awaits.
func (r *rig) finishNext() {
	r.t.Helper()
	r.advance(time.Second)
	r.wantStatus("next", "running")
	r.signalOnce("next", "a")
	r.signalOnce("next", "b")
	r.advance(time.Second)
}

func TestTargetOfATailCallThatARestartCancelsStartsAnew(t *testing.T) {
	crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
		r.submitOnce("w", tailToNext)
		r.advance(time.Second)
		r.restartFlow("w", "again", 0)
		r.finishNext()
		r.wantRuns("next", "1:cancelled 2:completed")
		r.wantCompleted("w", "a b")
	})
}

func TestChildThatHasHandedOverStartsAnewAfterARestart(t *testing.T) {
	for name, submitted := range map[string]bool{"its only caller is the parent": false, "it has two callers": true} {
		t.Run(name, func(t *testing.T) {
			crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
				child := []action{awaits, tailToNext}
				r.submitOnce("parent", action{Do: "child", Name: "w", Sub: child})
				r.advance(time.Second)
				if submitted {
					r.submitOnce("w", child...)
				}
				r.signalOnce("w", "first")
				r.advance(time.Second)
				r.restartFlow("parent", "again", 0)
				r.advance(time.Second)
				r.signalOnce("w", "second")
				r.finishNext()
				r.wantCompleted("parent", `"a b"`)
			})
		})
	}
}

func TestChildThatAnswersARestartWithATailCallStartsAnew(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("parent", action{Do: "child", Name: "w", Sub: []action{awaits, tailToNext}})
	r.together(func() { r.restartFlow("parent", "again", 0) })
	want(t, r.signal("w", "second"), "")
	r.finishNext()
	r.wantCompleted("parent", `"a b"`)
}

func TestRestartStartsAFailedTargetOfATailCallAnewOnlyOnRequest(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("w", tailToNext)
	want(t, r.operate(msg.OperationTerminate, "next"), "")
	r.restartFlow("w", "plain", 0)
	r.wantRuns("next", "1:terminated")
	r.restartFlow("w", "with children", msg.RestartChildren)
	r.finishNext()
	r.wantCompleted("w", "a b")
}

func TestCallerOfARunWithoutAResultGetsAnError(t *testing.T) {
	typed := flow
	typed.Handlers = slices.Clone(flow.Handlers)
	typed.Handlers[0].Output = []byte(`{"type":"string"}`)
	r := newTailRig(t)
	r.config.Kinds = []msg.Kind{thing("add", "get"), typed}
	r.restart(nil)
	r.submitFlow("parent", action{Do: "child", Name: "w", Sub: []action{tailToNext}})
	r.finishNext()
	r.restartFlow("parent", "again", msg.RestartChildren)
	r.wantCompleted("parent", msg.CodeConflict)
	r.wantRuns("w", "1:completed")
	want(t, r.startFlow("w", tailToNext).reply(t), msg.CodeConflict)
	r.submitFlow("w", tailToNext)
}

func TestSignalWithAKeyIsPassedOnOnce(t *testing.T) {
	crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
		r.program["add"] = func(turn *msg.Turn) *msg.Outcome {
			return &msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("w"), Handler: "ping", Payload: turn.Message.Payload,
				Identity: msg.Identity{IdempotencyKey: string(turn.Message.Payload.Body)}}}}
		}
		r.submitOnce("w", awaits, tailToNext)
		for n, text := range []string{"before", "before", "a", "a", "b"} {
			r.untilAnswered(msg.Request{Operation: msg.OperationSubmit, Target: ref("sender"), Handler: "add", Payload: body(text)}, fmt.Sprint(n))
			r.advance(time.Second)
		}
		r.wantCompleted("w", "a b")
	})
}

// handOverSignals lets workflow w pass all signals that it has got to the workflow "next".
func (r *rig) handOverSignals() {
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		o := interpret(turn)
		if o.Tail != nil {
			o.Tail.Target = flowRef("next")
			for n := range o.Begin {
				o.Begin[n].By = &msg.Origin{Caller: "ann", Reason: "why"}
			}
		}
		return o
	}
}

func TestSignalsThatArePassedOnKeepTheirOrigin(t *testing.T) {
	r, origin := newSmallRig(t), msg.Origin{Caller: "ann", Reason: "why"}
	r.handOverSignals()
	signal := func(text string) {
		_, marks := sentBy(&msg.Delivery{By: &origin})
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: "ping", Payload: body(text), Marks: marks}), "")
	}
	r.submitFlow("w", action{Do: "activity", Name: "pay"}, action{Do: "again", Sub: []action{{Do: "promise"}}})
	signal(padded("carried", valueMax))
	r.performAll(1, "paid")
	signal("later")
	var got []msg.Origin
	for _, turn := range r.turns {
		for _, d := range turn.Deliveries {
			if turn.Message.Target.Key == "next" && d.By != nil {
				got = append(got, *d.By)
			}
		}
	}
	if !slices.Equal(got, []msg.Origin{origin, origin}) {
		t.Errorf("got %+v, want %+v twice", got, origin)
	}
}

func TestRestartWaitsUntilARunHasSentWhatItOwes(t *testing.T) {
	r := newSmallRig(t)
	r.handOverSignals()
	r.submitFlow("w", action{Do: "activity", Name: "pay"}, action{Do: "again", Sub: []action{{Do: "promise"}}})
	for range 3 {
		want(t, r.signal("w", strings.Repeat("s", msg.BatchBytes(valueMax))), "")
	}
	r.holding["w"] = true
	r.performed("pay", msg.TaskOutcome{})
	r.finish(r.runs[0]) // and no tick follows
	r.runs = nil
	delete(r.holding, "w")
	want(t, r.call(msg.Request{Operation: msg.OperationRestart, Target: flowRef("w"), Steps: []msg.StepNumber{1}}), msg.CodeUnavailable)
	r.restartFlow("w", "again", 0, 1)
	signals := 0
	for _, item := range journalOfReply(r.historyOfRun("w", 0)) {
		signals += strings.Count(item, strings.Repeat("s", msg.BatchBytes(valueMax)))
	}
	if signals != 3 {
		t.Errorf("the new run got %d signals, want 3", signals)
	}
}

func TestRestartEndsAPauseAndKeepsAWaitingCancellation(t *testing.T) {
	r := flowRig(t)
	r.submitFlow("w", awaits)
	want(t, r.operate(msg.OperationPause, "w"), "")
	want(t, r.operate(msg.OperationCancel, "w"), "")
	r.restartFlow("w", "again", 0)
	r.wantRuns("w", "1:terminated 2:cancelled")
}
