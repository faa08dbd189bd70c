package fold

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func TestDelayedSendToGoIsAnInvocationThatCanBeCancelled(t *testing.T) {
	for sort, steps := range map[invoke.Sort]string{
		invoke.SortGoCall: "call", invoke.SortGoWorkflow: "child", invoke.SortGoSignal: "send end", invoke.SortGoMessage: "send end",
	} {
		r := entered(t)
		a := r.begin().to(sort)
		out := r.turn(a.batch(send(1, 60_000))).made("send").Sends[0]
		equal(t, [2]any{out.Target.Kind, out.NotBefore}, [2]any{invoke.Kind, 60 * second})
		a.hears(frames.InvocationID(1, out.Target.Key))
		equal(t, r.turn(a.batch(sendSignal(out.Target.Key, 1))).last.Sends, []msg.Outgoing{invoke.Cancel(out.Target)})

		due := msg.Delivery{Kind: msg.DeliveryStart, Payload: out.Payload}
		equal(t, (&run{T: t}).turn(due, cancellation).made("end").Sends, nil)
		relayed := (&run{T: t}).turn(due).made(steps).Sends[0]
		equal(t, [2]any{stepName(relayed.Target, relayed.Handler), relayed.NotBefore}, [2]any{"T/k run", msg.Time(0)})
	}
}

func TestRelayPassesOnACancellationAndEndsWithTheResult(t *testing.T) {
	r := start(t, invoke.SortGoWorkflow, "k")
	equal(t, r.turn(cancellation).made("").Sends, []msg.Outgoing{invoke.Cancel(msg.Ref{Kind: "S", Key: "k"})})
	equal(t, r.turn(failure(1, msg.Errorf(msg.CodeCancelled, "cancelled"))).made("end").Err.Code, msg.CodeCancelled)

	r = start(t, invoke.SortGoCall, "k")
	equal(t, r.turn(cancellation, signal(frames.Signal(17, "", void))).made("").Sends, nil)
	equal(t, string(r.turn(reply(1, "2")).made("end").Output.Body), "2")
}

func TestIDOfASignalDoesNotCancelItsGoWorkflow(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortGoWorkflow, invoke.SortGoSignal)
	r.turn(a.batch(send(1, 0), send(2, 0)))
	a.hears(frames.InvocationID(1, "go:T/k"), frames.InvocationID(2, "go-message:T/k"))
	equal(t, r.turn(a.batch(sendSignal("go-message:T/k", 1))).made("local").Sends, nil)
	equal(t, r.turn(a.batch(sendSignal("go:T/k", 1))).made("send").Sends, []msg.Outgoing{invoke.Cancel(msg.Ref{Kind: "T", Key: "k"})})
}
