package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a tail call loses nothing that was asked of a run. Method: requests arrive just before and
// after the turn with the tail call, with a crash after each record.

// newTailRig returns a rig in which a tail call of the thing "next" is one of the workflow "next",
// which awaits two signals.
func newTailRig(t *testing.T) *rig {
	r := plainFlowRig(t)
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		o := interpret(turn)
		if o.Tail != nil && o.Tail.Target == ref("next") {
			o.Tail = &msg.Outgoing{Target: flowRef("next"), Handler: msg.HandlerRun, Payload: script(action{Do: "await"}, action{Do: "await"})}
		}
		return o
	}
	return r
}

var (
	awaits     = action{Do: "await"}
	tailToSelf = action{Do: "again", Sub: []action{awaits}}
	tailToNext = action{Do: "tail", Name: "next"}
)

// together makes a signal and further requests arrive in one turn of workflow w.
func (r *rig) together(requests func()) {
	r.t.Helper()
	want(r.t, r.operate(msg.OperationPause, "w"), "")
	want(r.t, r.signal("w", "go"), "")
	requests()
	want(r.t, r.operate(msg.OperationResume, "w"), "")
}

func TestCancellationInTheTurnOfATailCallReachesTheNextRun(t *testing.T) {
	for _, tail := range []action{tailToSelf, tailToNext} {
		crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
			r.submitFlow("w", awaits, tail)
			r.together(func() { want(t, r.operate(msg.OperationCancel, "w"), "") })
			r.wantStatus("w", "cancelled")
		})
	}
}

func TestStopAfterATailCallReachesTheNextRun(t *testing.T) {
	for _, operation := range []msg.Operation{msg.OperationCancel, msg.OperationTerminate} {
		for _, id := range []string{"w", "parent"} {
			crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
				if id == "w" {
					r.submitFlow(id, tailToNext)
				} else if operation == msg.OperationTerminate {
					r.submitFlow(id, action{Do: "child", Name: "w", Sub: []action{tailToNext}})
				} else { // a script does not cancel its children by itself
					r.submitFlow(id, action{Do: "child", Name: "w", Sub: []action{tailToNext}, Start: true}, awaits, action{Do: "cancel", Name: "w"})
					r.wantStatus("next", "running")
					want(t, r.signal(id, "go"), "")
					r.wantStatus("next", "cancelled")
					return
				}
				r.wantStatus("next", "running")
				want(t, r.operate(operation, id), "")
				r.wantStatus("next", "cancelled")
			})
		}
	}
}

func TestCancellationThatFindsAnExpiredRunOfAChainIsADeadLetter(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("parent", action{Do: "child", Name: "w", Sub: []action{tailToNext}})
	r.advance(8 * 24 * time.Hour)
	want(t, r.operate(msg.OperationTerminate, "parent"), "")
	if got := r.allLetters(); len(got) != 1 || !strings.Contains(got[0].Reason, "the cancellation from flow/parent finds no run") {
		t.Errorf("got the dead letters %+v, want one of the cancellation", got)
	}
}

func TestCancellationSparesARunThatHasRefusedTheTailCall(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("next", awaits)
	r.submitFlow("parent", action{Do: "child", Name: "w", Sub: []action{tailToNext}})
	r.wantCompleted("parent", msg.CodeConflict)
	want(t, r.operate(msg.OperationCancel, "w"), "")
	r.wantStatus("next", "running")
}

func TestLoopThatIgnoresItsCancellationEnds(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("w", awaits, action{Do: "again", Sub: []action{{Do: "again", Sub: []action{{Do: "send", Name: "x"}}}}})
	r.together(func() { want(t, r.operate(msg.OperationCancel, "w"), "") })
	r.wantStatus("w", "cancelled")
	r.wantRoot("x", "")
}

// Earlier versions left such a header after a tail call.
func TestRunThatIsOnlyMarkedAsCancellingCanBeCancelled(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("w", awaits)
	w, p := *r.describe("w"), r.partitions[r.place(flowRef("w"))]
	w.Cancelling = true
	record := &msg.Record{Kind: msg.RecordStep, Partition: p.config.Partition, Index: p.index + 1, Time: r.now, Instance: flowRef("w"), Workflow: &w}
	r.log = append(r.log, logged{record.Partition, record.Index, msg.AppendRecord(nil, record)})
	r.restart(nil)
	want(t, r.operate(msg.OperationCancel, "w"), "")
	r.wantStatus("w", "cancelled")
}

func TestPauseInTheTurnOfATailCallHolds(t *testing.T) {
	for _, tail := range []action{{Do: "again", Sub: []action{{Do: "call", Name: "x"}}}, {Do: "tail", Name: "x"}} {
		r := newTailRig(t)
		r.submitFlow("w", action{Do: "activity", Name: "pay"}, tail)
		r.holding[msg.HandlerRun] = true
		r.performed("pay", msg.TaskOutcome{})
		want(t, r.operate(msg.OperationPause, "w"), "")
		r.finishHeld(msg.HandlerRun)
		r.restart(nil)
		r.wantRoot("x", "")
		want(t, r.operate(msg.OperationResume, "w"), "")
		r.wantStatus("w", "completed")
		r.wantRoot("x", "1")
		r.sameAfterReplay()
	}
}

func TestTailCallIsMadeOnceForAllCallers(t *testing.T) {
	crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
		for range 2 {
			r.submitFlow("w", awaits, action{Do: "tail", Name: "x"})
		}
		want(t, r.signal("w", "go"), "")
		r.wantRoot("x", "1")
		if w := r.describe("w"); w.Status != msg.WorkflowCompleted || string(w.Output.Body) != "1" {
			t.Errorf("got %s with output %q, want completed with the result of the tail call", w.Status, w.Output.Body)
		}
	})
}

func TestSignalsFollowATailCallOfTheSameWorkflow(t *testing.T) {
	crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
		r.submitFlow("w", awaits, tailToNext)
		r.holding[msg.HandlerRun] = true
		want(t, r.signal("w", "go"), "")
		want(t, r.signal("w", "during"), "")
		if len(r.runs) == 1 && len(r.runs[0].turn.Deliveries) > 1 {
			return // a crash has put both into one turn, and a script keeps signals only for itself
		}
		r.finishHeld(msg.HandlerRun)
		want(t, r.operate(msg.OperationPause, "w"), msg.CodeConflict)
		want(t, r.signal("w", "after"), "")
		r.wantCompleted("w", "during after")
	})
}

func TestTailCallsThatLeadBackFail(t *testing.T) {
	r := newTailRig(t)
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		other := map[string]string{"a": "b", "b": "a"}[turn.Message.Target.Key]
		return &msg.Outcome{Ended: true, Tail: &msg.Outgoing{Target: flowRef(other), Handler: msg.HandlerRun, Payload: script()}}
	}
	want(t, r.startFlow("a").reply(t), msg.CodeConflict)
}

func TestReplacingRunDoesNotGetTheCancellationOfTheReplacedOne(t *testing.T) {
	r := newTailRig(t)
	r.submitFlow("w", awaits)
	want(t, r.operate(msg.OperationPause, "w"), "")
	want(t, r.operate(msg.OperationCancel, "w"), "")
	r.request(msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(awaits, awaits), OnConflict: msg.ConflictReplace})
	r.wantStatus("w", "running")
	r.sameAfterReplay()
}

func TestCancellationDoesNotOvertakeTheStartOfAChild(t *testing.T) {
	crashAfterEachRecord(t, newTailRig, func(t *testing.T, r *rig) {
		r.submitFlow("parent", action{Do: "child", Name: "w", Sub: []action{awaits}, Start: true}, action{Do: "cancel", Name: "w"})
		r.wantStatus("w", "cancelled")
	})
	r := newTailRig(t)
	r.holding["parent"] = true
	r.submitFlow("parent", action{Do: "child", Name: "w", Sub: []action{awaits}, Start: true}, action{Do: "cancel", Name: "w"})
	r.finish(r.runs[0])
	r.awaitLoads(r.partitions[r.place(flowRef("parent"))])
	r.runs, r.queue[0], r.queue[1] = nil, r.queue[1], r.queue[0] // the transport reorders them
	r.drain()
	r.wantStatus("w", "cancelled")
}
