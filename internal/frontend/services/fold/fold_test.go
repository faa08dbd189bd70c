package fold

import (
	"math"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func TestEffectsWaitForTheWriteBeforeThem(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortService)
	o := r.turn(a.outcome(set, command(frames.TypeEagerState, 0, "n"), set, send(1, 0), set, output, end)).made("call")
	equal(t, o.Sends[0].Payload, invoke.Frames(set, set))
	r.turn(reply(99, ""), reply(0, ""), reply(1, "")).made("")
	r.turn(reply(3, "")).made("send call")
	equal(t, string(r.turn(reply(5, "")).made("end").Output.Body), "2")
}

func TestOnlyTheNextBatchOfTheOpenTaskIsAccepted(t *testing.T) {
	task := msg.TaskName{Run: 7, Step: 2}
	for name, c := range map[string]struct {
		batch invoke.Batch
		steps string
	}{
		"next":          {invoke.Batch{Task: task, Number: 1, Token: [16]byte{1}}, "timer"},
		"new attempt":   {invoke.Batch{Task: task, Number: 1, First: true}, "timer"},
		"repeat":        {invoke.Batch{Task: task, Token: [16]byte{1}, First: true}, ""},
		"gap":           {invoke.Batch{Task: task, Number: 2, Token: [16]byte{1}}, ""},
		"another token": {invoke.Batch{Task: task, Number: 1}, ""},
		"earlier run":   {invoke.Batch{Task: msg.TaskName{Run: 6, Step: 2}, Number: 1, First: true}, ""},
		"earlier task":  {invoke.Batch{Task: msg.TaskName{Run: 7, Step: 1}, Number: 1, First: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := entered(t)
			r.turn(r.begin().batch(sideEffect(1)))
			c.batch.Frames = []frames.Frame{sleep(2, 0)}
			r.turn(msg.Delivery{Kind: msg.DeliverySignal, Name: invoke.RunBatch, Payload: c.batch.Payload()}).made(c.steps)
		})
	}
}

func TestTaskWithoutAnAcceptedEndIsFollowedByAnother(t *testing.T) {
	r := entered(t)
	r.turn(reply(2, "")).made("activity")
	a, b := r.begin(), r.begin()
	r.turn(a.batch(set), b.outcome(output, end)).made("call")
	r.turn(reply(4, "")).made("activity")
}

func TestSuspendedRunWakesOnlyForUnseenNews(t *testing.T) {
	r := entered(t)
	r.turn(r.begin().outcome(sleep(1, 0), suspension)).made("timer")
	r.turn(reply(3, "")).made("activity")
	a := r.begin()
	r.turn(cancellation).made("")
	r.turn(a.outcome(suspension)).made("activity")
	equal(t, r.turn(r.begin().outcome(suspension)).made("").AwaitsSignals, []string{invoke.RunSignal})
}

func TestAwakeableCompletesOnceAndNamedSignalsRepeat(t *testing.T) {
	r := entered(t)
	a, first, named := r.begin(), frames.Signal(17, "", value("1")), frames.Signal(0, "go", void)
	r.turn(signal(first), signal(named), signal(frames.Signal(17, "", value("2"))), signal(named))
	a.hears(first, named, named)
}

func TestCancellationEndsAQueuedRunAndSignalsOthers(t *testing.T) {
	equal(t, start(t, invoke.SortExclusive, "k").turn(cancellation, reply(1, "")).made("end").Err.Code, msg.CodeCancelled)
	conflict := frame(frames.TypeOutput, body{}.Bytes(15, body{}.Number(1, 409).Text(2, "Cancelled")))
	r := entered(t)
	equal(t, r.turn(r.begin().outcome(conflict, end)).made("end").Err.Code, invoke.CodeTerminal)

	r = entered(t)
	a := r.begin()
	r.turn(cancellation, cancellation).made("")
	a.hears(frames.Signal(1, "", void), frames.Signal(1, "", void))
	err := r.turn(a.outcome(conflict, end)).made("end").Err
	equal(t, err.Code, msg.CodeCancelled)
	equal(t, invoke.FailureOf(err), &frames.Failure{Status: 409, Message: "Cancelled"})
}

func TestEndWithoutTheHandlerKillsOnlyOpenCalls(t *testing.T) {
	broken := msg.Invalid("broken")
	fatal := invoke.Batch{Task: msg.TaskName{Run: 7, Step: 2}, Number: 1, First: true, Err: broken, Fatal: true}
	for name, deliveries := range map[string][]msg.Delivery{
		"kill": {killing}, "failed task": {failure(2, broken)}, "failed read": {failure(7, broken)}, "failed write": {failure(8, broken)},
		"fatal batch": {reply(2, string(fatal.Payload().Body)), reply(8, "")},
	} {
		t.Run(name, func(t *testing.T) {
			r := entered(t)
			a := r.begin().to(invoke.SortService, invoke.SortExclusive, invoke.SortService)
			r.turn(a.batch(call(1, ""), call(3, "k"), send(5, 0), command(frames.TypeAttach, 6, other.String()), command(frames.TypeGetState, 7, "n"), set))
			callee, _ := r.made("child child send call call call").Steps[1].Addressee()
			o := r.turn(reply(3, "")).turn(deliveries...).last
			equal(t, o.Ended && o.Err != nil, true)
			equal(t, o.Sends, []msg.Outgoing{invoke.Detach(own, 7, other), {Target: callee, Kind: msg.MessageCancel}})
		})
	}
}

func TestMessagesForACalleeFollowItsStart(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortExclusive, invoke.SortExclusive)
	o := r.turn(a.batch(send(1, 1), send(2, 60_000))).made("send send")
	queued, _ := o.Steps[0].Addressee()
	delayed, _ := o.Steps[1].Addressee()
	object := msg.Ref{Kind: invoke.ObjectKind, Key: "T/k"}
	equal(t, stepName(o.Sends[1].Target, o.Sends[1].Handler), stepName(object, invoke.ObjectSendLater))
	a.hears(frames.InvocationID(1, queued.Key), frames.InvocationID(2, delayed.Key))
	r.turn(a.batch(sendSignal(queued.Key, 1), command(frames.TypeAttach, 3, queued.Key), command(frames.TypeGetOutput, 4, queued.Key), sendSignal(delayed.Key, 1)))
	for i, handler := range []string{invoke.ObjectCancel, invoke.ObjectAttach, invoke.ObjectOutput, invoke.ObjectCancel} {
		equal(t, stepName(r.last.Sends[i].Target, r.last.Sends[i].Handler), stepName(object, handler))
	}
}

func TestCallsAndAttachesWithBadKeysAndIDsFail(t *testing.T) {
	r := entered(t)
	a := r.begin().to(invoke.SortGoCall, invoke.SortExclusive)
	r.turn(a.batch(call(1, ""), call(3, strings.Repeat("k", msg.KeyBytesMax)), command(frames.TypeAttach, 5, "x")))
	equal(t, r.made("local local").Sends, nil)
	var statuses []uint32
	for _, f := range r.begin().Journal {
		if f.Type == frames.TypeCall.Completion() || f.Type == frames.TypeAttach.Completion() {
			result, _ := frames.Decode(frame(frames.TypeSignal, f.Body[2:])) // the same shape after the id
			statuses = append(statuses, result.Failure.Status)
		}
	}
	equal(t, statuses, []uint32{400, 400, 404})
}

func TestTimesStayInTheRangeOfTimers(t *testing.T) {
	r := entered(t)
	r.turn(r.begin().batch(sleep(1, 0), sleep(2, 9000), sleep(3, math.MaxUint64)))
	equal(t, r.last.Remind, []msg.Reminder{{Name: "3", Due: 3 * second}, {Name: "4", Due: 9 * second}, {Name: "5", Due: msg.Never}})
}

func TestLargeValuesStayOutOfStepsAttributesAndKeptFolds(t *testing.T) {
	large := strings.Repeat("\x01", 1<<20)
	r := start(t, invoke.SortShared, large[:1000])
	a := r.begin()
	b := &invoke.Batch{Frames: []frames.Frame{sideEffect(1), proposal(1, large)}, Err: &msg.Error{Code: "x", Message: large}}
	o := r.turn(reply(1, string(a.Seal(b).Body))).made("local local activity")
	header := msg.Workflow{Attributes: o.Attributes}
	if o.Size() > 16<<10 || header.ProgressBytes() > msg.AttributeBytesMax || r.fold.Bytes() != foldBytes {
		t.Errorf("the outcome has %d bytes, the attributes %d, the fold %d", o.Size(), header.ProgressBytes(), r.fold.Bytes())
	}
}

func TestUnreadableJournalParksTheRun(t *testing.T) {
	for name, entry := range map[string]msg.Entry{
		"more steps":   {Steps: []msg.Step{{Kind: msg.StepTimer}}},
		"another kind": {Deliveries: []msg.Delivery{reply(2, "")}, Steps: []msg.Step{{Kind: msg.StepTimer}}},
		"newer batch":  {Deliveries: []msg.Delivery{reply(2, string(body{}.Number(99, 1)))}},
		"no signal":    {Deliveries: []msg.Delivery{signal(end)}},
	} {
		r := entered(t)
		r.journal = append(r.journal, msg.AppendEntry(nil, &entry))
		if o := new(Fold).Turn(r.nextTurn()); !o.Park || !strings.Contains(o.Fault, "entry 3") {
			t.Errorf("%s: got %+v, want a fault in entry 3", name, o)
		}
	}
}

func TestOutputIsTheResultAfterTheEnd(t *testing.T) {
	turn := &msg.Turn{Mode: msg.ModeQuery, Message: &msg.Message{Handler: invoke.RunOutput}, Workflow: &msg.Workflow{Status: msg.WorkflowRunning}}
	equal(t, Query(turn).Err, invoke.ErrNotEnded)
	turn.Workflow = &msg.Workflow{Status: msg.WorkflowCompleted, Output: msg.Payload{Body: []byte("2")}}
	equal(t, Query(turn), &msg.Outcome{Output: turn.Workflow.Output})
	turn.Message.Handler = msg.HandlerCheck
	equal(t, Query(turn), &msg.Outcome{})
}
