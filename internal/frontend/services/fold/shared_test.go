package fold

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func promise(id uint64, name string) frames.Frame { return command(frames.TypeGetPromise, id, name) }

func attachTo(id uint64, to invoke.ID) frames.Frame {
	return command(frames.TypeAttach, id, to.String())
}

// keyedCall is call with an idempotency key.
func keyedCall(id uint64) frames.Frame {
	return frame(frames.TypeCall, body(call(id, "k").Body).Text(6, "once"))
}

var keyedCallee = invoke.IDOf(invoke.Target{Service: "T", Key: "k", Handler: "run"}, "once", "")

func TestRepeatedWaitsShareOneStep(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortExclusive, invoke.SortExclusive)
	r.turn(a.batch(promise(1, "p"), promise(2, "q"), promise(3, "p"), attachTo(4, other), attachTo(5, other), keyedCall(6), keyedCall(8))).made("call call call child")
	a.hears(frames.InvocationID(6, keyedCallee.String()), frames.InvocationID(8, keyedCallee.String()))
	refused := frames.Result{Failure: &frames.Failure{Status: 418, Message: "tea"}}
	r.turn(answer(3, frames.Complete(frames.TypeGetPromise, 1, value("1"))), reply(5, "2"), failure(6, invoke.ErrorOf(refused.Failure)))
	a.hears(frames.Complete(frames.TypeGetPromise, 1, value("1")), frames.Complete(frames.TypeGetPromise, 3, value("1")),
		frames.Complete(frames.TypeAttach, 4, value("2")), frames.Complete(frames.TypeAttach, 5, value("2")),
		frames.Complete(frames.TypeCall, 7, refused), frames.Complete(frames.TypeCall, 9, refused))
	r.turn(a.batch(promise(10, "p"), promise(11, "q"))).made("call")
}

func TestLaterAttachAsksAgainForAnAbsentRun(t *testing.T) {
	r := entered(t)
	a, absent := r.begin(), msg.NotFound("absent")
	r.turn(a.batch(attachTo(1, other), attachTo(2, other), attachTo(3, other))).turn(failure(3, absent)).made("call")
	r.turn(reply(4, "2"))
	a.hears(frames.Complete(frames.TypeAttach, 1, frames.Result{Failure: invoke.FailureOf(absent)}),
		frames.Complete(frames.TypeAttach, 2, value("2")), frames.Complete(frames.TypeAttach, 3, value("2")))
}

func TestOnlyTheLastWaitsGetALargeResult(t *testing.T) {
	r := entered(t)
	a := r.begin()
	r.turn(a.batch(attachTo(1, other), attachTo(2, other), attachTo(3, other))).turn(reply(3, strings.Repeat("1", invoke.FrameBytesMax)))
	equal(t, a.Observe(r.watched()), nil)
	var large []bool
	for _, f := range a.News() {
		large = append(large, len(f.Body) > invoke.FrameBytesMax)
	}
	equal(t, large, []bool{false, true, true})
}

func TestEndingRunDetachesBehindItsCalls(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortExclusive, invoke.SortService)
	r.turn(a.batch(attachTo(1, other), keyedCall(2), call(4, ""), promise(6, "p")))
	object := msg.Ref{Kind: invoke.ObjectKind, Key: "T/k"}
	equal(t, r.turn(a.outcome(output, end)).made("end").Sends, []msg.Outgoing{invoke.Detach(own, 7, other),
		{Target: object, Handler: invoke.ObjectDetach, Payload: invoke.Detach(own, 7, keyedCallee).Payload}})
}
