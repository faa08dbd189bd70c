package engine

import (
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the end of a run answers its open requests without a read on the loop. Method: the run has got requests
// that it never receives, and all rows have left memory.

// newAskedRig returns a rig whose run w has three open requests. It returns at the signal ping.
func newAskedRig(t *testing.T) *rig {
	asked := flow
	asked.Handlers = append(slices.Clone(flow.Handlers), msg.Handler{Name: "quote", Mode: msg.ModeSignal, Replies: true})
	r := newRig(t, 1, Limits{}, asked)
	r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Ended: slices.ContainsFunc(t.Deliveries, func(d msg.Delivery) bool { return d.Name == "ping" })}
	}
	r.submitFlow("w")
	for n := range 3 {
		want(t, r.call(quote(msg.OperationAsk, n)), "")
	}
	r.saveAll()
	r.restart(nil)
	return r
}

func quote(op msg.Operation, n int) msg.Request {
	return msg.Request{Operation: op, Target: flowRef("w"), Handler: "quote", Identity: msg.Identity{IdempotencyKey: strconv.Itoa(n)}}
}

func TestEndOfARunLoadsTheAnswersOfItsRequests(t *testing.T) {
	for name, end := range map[string]msg.Request{
		"return":      {Operation: msg.OperationSubmit, Handler: "ping"},
		"termination": {Operation: msg.OperationTerminate},
		"restart":     {Operation: msg.OperationRestart},
		"replacement": {Operation: msg.OperationSubmit, Handler: msg.HandlerRun, Payload: body("other"), OnConflict: msg.ConflictReplace},
	} {
		t.Run(name, func(t *testing.T) {
			r := newAskedRig(t)
			before := r.stats().BlockingReads
			end.Target = flowRef("w")
			want(t, r.call(end), "")
			for n := range 3 {
				want(t, r.call(quote(msg.OperationAnswer, n)), msg.CodeUnanswered)
			}
			wantText(t, "blocking reads", "0", r.stats().BlockingReads-before)
		})
	}
}
