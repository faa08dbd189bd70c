package fold

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

var (
	workflowID = invoke.IDOf(invoke.Target{Service: "T", Key: "k", Sort: invoke.SortWorkflow}, "", "").String()
	errExists  = msg.Errorf(msg.CodeConflict, "the run exists")
)

func TestCancellationReachesOnlyOpenCalls(t *testing.T) {
	for name, c := range map[string]struct {
		sort invoke.Sort
		call func(uint64) frames.Frame
		id   string
	}{
		"workflow":    {invoke.SortWorkflow, func(id uint64) frames.Frame { return call(id, "k") }, workflowID},
		"Go workflow": {invoke.SortGoWorkflow, func(id uint64) frames.Frame { return call(id, "k") }, "go:T/k"},
		"exclusive":   {invoke.SortExclusive, keyedCall, keyedCallee.String()},
		"shared":      {invoke.SortShared, keyedCall, keyedCallee.String()},
	} {
		t.Run(name, func(t *testing.T) {
			for _, outcome := range []msg.Delivery{reply(3, "1"), failure(3, errExists)} {
				r := entered(t)
				a := r.begin().to(c.sort)
				r.turn(a.batch(c.call(1))).made("child")
				r.turn(a.batch(sendSignal(c.id, 1))).made("send")
				equal(t, r.turn(outcome, a.batch(sendSignal(c.id, 1))).made("").Sends, nil)
				r.turn(a.to(c.sort).batch(c.call(3), sendSignal(c.id, 1))).made("child send")
			}
		})
	}
}

func TestRefusedCallLeavesTheClaimOfAnotherCallOrSend(t *testing.T) {
	for _, first := range []frames.Frame{call(1, "k"), send(1, 0)} {
		r := entered(t)
		a := r.begin().to(invoke.SortWorkflow, invoke.SortWorkflow)
		r.turn(a.batch(first, call(3, "k")), failure(4, errExists))
		r.turn(a.batch(sendSignal(workflowID, 1))).made("send")
	}
}

func TestSharedStepEndsTheClaimOfAllItsCalls(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortExclusive, invoke.SortExclusive)
	r.turn(a.batch(keyedCall(1), keyedCall(3)), reply(3, "1")).made("child")
	equal(t, r.turn(a.batch(sendSignal(keyedCallee.String(), 1))).made("").Sends, nil)
}

func TestCancellationOfOtherOwnCallsLeavesNoDeadLetter(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortService, invoke.SortGoCall, invoke.SortGoCall)
	unique := r.turn(a.batch(call(1, ""), call(3, ""), call(5, "k"))).made("child local call").Sends[0].Target.Key
	r.turn(reply(3, "1"), a.batch(sendSignal(unique, 1), sendSignal("go-message:T/", 1), sendSignal("go-message:T/k", 1)))
	equal(t, r.made("local").Sends, nil)
}

func TestOlderBatchCancelsACompletedCall(t *testing.T) {
	r := entered(t)
	r.turn(r.begin().to(invoke.SortWorkflow).batch(call(1, "k")), reply(3, "1"))
	older := invoke.Batch{Task: r.task.Name(), Number: 1, First: true, Revised: true, Frames: []frames.Frame{sendSignal(workflowID, 1)}}
	r.turn(msg.Delivery{Kind: msg.DeliverySignal, Name: invoke.RunBatch, Payload: older.Payload()}).made("send")
}

func TestCommandWithoutAReceiverGoesToTheOwnObject(t *testing.T) {
	sendTo := func(key string, milliseconds uint64) frames.Frame {
		return frame(frames.TypeSend, body{}.Text(1, "T").Text(2, "run").Number(4, milliseconds).Text(6, key).Number(10, 1))
	}
	check := func(command frames.Frame, sorts ...invoke.Sort) {
		r := entered(t)
		sends := r.turn(r.begin().to(sorts...).batch(command)).made("local").Sends
		equal(t, len(sends), 1)
		equal(t, stepName(sends[0].Target, sends[0].Handler), `\service-object/S/k refuse`)
		equal(t, sends[0].Payload, invoke.Frames(command))
	}
	for _, milliseconds := range []uint64{0, 60_000} {
		for sort := invoke.SortExclusive; sort <= invoke.SortGoMessage; sort++ {
			check(sendTo(strings.Repeat("k", msg.KeyBytesMax+1), milliseconds), sort)
		}
		check(sendTo("", milliseconds), invoke.SortGoCall)
	}
	check(sendSignal("x", 1))
	check(sendSignal("go:T/k", 1))
	check(sendSignal("x", 17))
	check(command(frames.TypeCompleteAwakeable, 0, other.String()))
}
