package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

var awaitPing = action{Do: "await"}

// newFullRig returns a rig whose queue of runs refuses the next one. The handler drop sends a start of d.
func newFullRig(t *testing.T) *rig {
	t.Helper()
	r := newQueueRig(t, true)
	for _, id := range []string{"a", "b", "c"} {
		r.submitFlow(id, awaitPing)
	}
	r.program["drop"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("d"), Handler: msg.HandlerRun, Payload: script(awaitPing)}}}
	}
	return r
}

func TestRunWaitsForItsPermitAndTakesSignals(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { t.Helper(); return newQueueRig(t, true) }, func(t *testing.T, r *rig) {
		t.Helper()
		r.startFlow("a", action{Do: "sleep", For: time.Second}, action{Do: "again", Sub: []action{awaitPing}})
		r.startFlow("b", awaitPing)
		want(t, r.signal("b", "early"), "")
		r.advance(time.Minute)
		r.wantTickets("a", "b")
		want(t, r.call(msg.Request{Target: flowRef("b"), Handler: "said"}), msg.CodeNotFound)
		if got := r.operate(msg.OperationDescribe, "b"); !got.Workflow.AwaitsPermit() || got.Ticket.Key != "b" || r.toyQueue().Began != 1 {
			t.Fatalf("got %+v with %+v, want a run that waits behind one that has begun", got.Workflow, got.Ticket)
		}
		r.signal("a", "late")
		r.wantCompleted("a", "late")
		r.wantCompleted("b", "early")
		r.wantTickets()
	})
}

func TestEveryEndOfARunReleasesItsTicket(t *testing.T) {
	for name, c := range map[string]struct {
		request msg.Request
		after   []string
	}{
		"cancel":    {msg.Request{Operation: msg.OperationCancel}, nil},
		"terminate": {msg.Request{Operation: msg.OperationTerminate}, nil},
		"restart":   {msg.Request{Operation: msg.OperationRestart}, []string{"b", "a"}},
		"replace":   {msg.Request{Handler: msg.HandlerRun, Payload: script(awaitPing, awaitPing), OnConflict: msg.ConflictReplace}, []string{"b", "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newQueueRig(t, true)
			r.submitFlow("a", awaitPing)
			r.submitFlow("b", awaitPing)
			for _, id := range []string{"b", "a"} { // the waiting one, then the holder
				c.request.Target = flowRef(id)
				r.request(c.request)
			}
			r.wantTickets(c.after...)
			if notes := r.toyQueue().Released; notes[0].Began || !notes[1].Began {
				t.Errorf("got releases %+v, want a start only in the second", notes)
			}
			r.sameAfterReplay()
		})
	}
}

func TestPausedRunReturnsItsPermitAndAsksAgain(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { t.Helper(); return newQueueRig(t, true) }, func(t *testing.T, r *rig) {
		t.Helper()
		for _, id := range []string{"a", "b", "c"} {
			r.submitOnce(id, awaitPing)
		}
		r.untilAnswered(msg.Request{Operation: msg.OperationPause, Target: flowRef("b")}, "pause")
		r.signalOnce("a", "go")
		r.advance(time.Minute)
		r.wantTickets("c")
		r.submitOnce("d", awaitPing)
		r.submitOnce("e", awaitPing) // the queue is full
		r.untilAnswered(msg.Request{Operation: msg.OperationResume, Target: flowRef("b")}, "resume")
		r.advance(time.Minute)
		r.wantTickets("c", "d", "e", "b")
	})
}

func TestWaitingRunEndsAtItsDeadline(t *testing.T) {
	r := newQueueRig(t, true)
	r.submitFlow("a", awaitPing)
	r.request(msg.Request{Target: flowRef("b"), Handler: msg.HandlerRun, Payload: script(), Deadline: r.now.Add(time.Minute)})
	r.restart(nil)
	r.advance(time.Minute)
	if w := r.describe("b"); w.Err == nil || w.Err.Code != msg.CodeDeadlineExceeded {
		t.Errorf("got %+v, want deadline_exceeded", w)
	}
	r.wantTickets("a")
}

func TestDelayedStartAsksWhenItIsDue(t *testing.T) {
	r := newQueueRig(t, true)
	r.submitFlow("a", awaitPing)
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("b"), Handler: msg.HandlerRun, Payload: script(), NotBefore: r.now.Add(time.Minute)}), "")
	r.wantTickets("a")
	r.advance(time.Minute)
	r.wantTickets("a", "b")
}

func TestStartIsAnsweredAfterItsQueueAndARefusalFreesItsKey(t *testing.T) {
	for _, id := range []msg.Identity{{IdempotencyKey: "k"}, session(1, 1), session(1, 2)} {
		for _, op := range []msg.Operation{msg.OperationSubmit, msg.OperationCall} {
			r := newFullRig(t)
			start := msg.Request{Operation: op, Target: flowRef("d"), Handler: msg.HandlerRun, Payload: script(), Identity: id}
			r.holding[msg.QueueAsk] = true
			r.request(start)
			r.restart(nil)
			first, second := r.request(start), r.request(start)
			if !first.isWaiting() || !second.isWaiting() {
				t.Fatalf("%+v: got %+v before the queue has answered", start, first.replies)
			}
			r.finishHeld(msg.QueueAsk)
			want(t, first.reply(t), msg.CodeResourceExhausted)
			want(t, second.reply(t), msg.CodeResourceExhausted)
			if r.operate(msg.OperationDescribe, "d").Found || len(r.reports) > 0 {
				t.Fatalf("%+v: the refused run exists, or has left %+v", start, r.reports)
			}
			r.signal("a", "go")
			start.Operation, start.Payload = msg.OperationSubmit, script(awaitPing)
			if reply := r.call(start); reply.Err != nil || !reply.Workflow.AwaitsPermit() {
				t.Fatalf("%+v: got %+v, want a run that waits", start, reply)
			}
			r.wantTickets("b", "c", "d")
			r.sameAfterReplay()
		}
	}
}

func TestRefusedStartWithoutACallerIsADeadLetter(t *testing.T) {
	r := newFullRig(t)
	want(t, r.signal("d", "kept"), "")
	r.mustCall("sender", "drop")
	for _, id := range []string{"a", "b", "c"} {
		r.signal(id, "go")
	}
	want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: r.reports[0].DeadLetters[0].ID}), "")
	r.wantCompleted("d", "kept")
	want(t, r.startFlow("stale").reply(t), msg.CodeSuperseded)
	r.wantTickets()
}

func TestAwaitedChildInTheQueueOfItsCallerWouldDeadlock(t *testing.T) {
	r := newQueueRig(t, true)
	r.submitFlow("a", awaitPing, action{Do: "child", Name: "new"}, action{Do: "child", Name: "b"}, action{Do: "child", Name: "later"})
	r.submitFlow("b")
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("later"), Handler: msg.HandlerRun, Payload: script(), NotBefore: r.now.Add(time.Hour)})
	r.signal("a", "go")
	r.wantCompleted("a", "go would_deadlock would_deadlock would_deadlock")
	r.wantCompleted("b", "")
	r.wantTickets()
}

func TestCancellationByAMessageEndsAWaitingRun(t *testing.T) {
	r := newQueueRig(t, true)
	r.submitFlow("a", awaitPing, action{Do: "cancel", Name: "b"}, awaitPing)
	b := r.startFlow("b")
	r.signal("a", "go")
	want(t, b.reply(t), msg.CodeCancelled)
	r.wantTickets("a")
}

func TestEachOfTwoRefusedStartsGetsTheErrorOrADeadLetter(t *testing.T) {
	ways := []string{"call", "submit", "send", "delayed"}
	for _, pair := range [][2]int{{0, 1}, {1, 0}, {0, 2}, {1, 2}, {2, 0}, {2, 1}, {3, 0}, {3, 1}} {
		r, unheard := newFullRig(t), pair[0] >= 2 || pair[1] >= 2
		r.holding[msg.QueueAsk] = true
		var callers []*caller
		for _, n := range pair {
			start := msg.Request{Operation: msg.OperationSubmit, Target: flowRef("d"), Handler: msg.HandlerRun, Payload: script(awaitPing)}
			switch ways[n] {
			case "send":
				r.mustCall("sender", "drop")
			case "delayed":
				start.NotBefore = r.now.Add(time.Hour)
				want(t, r.call(start), "")
			case "call":
				start.Operation = msg.OperationCall
				fallthrough
			default:
				callers = append(callers, r.request(start))
			}
		}
		r.finishHeld(msg.QueueAsk)
		for _, a := range callers {
			want(t, a.reply(t), msg.CodeResourceExhausted)
		}
		if letter := len(r.reports) == 1 && len(r.reports[0].DeadLetters) == 1; letter != unheard {
			t.Errorf("%s, then %s: got a dead letter: %v, want %v", ways[pair[0]], ways[pair[1]], letter, unheard)
		}
	}
}

func TestRefusedTailCallKeepsTheKeyOfItsEntity(t *testing.T) {
	r := newFullRig(t)
	key := r.keysOn(r.place(flowRef("d")), 1)[0]
	r.program["drop"] = func(t *msg.Turn) *msg.Outcome {
		o := add(t)
		o.Tail = &msg.Outgoing{Target: flowRef("d"), Handler: msg.HandlerRun, Payload: script()}
		return o
	}
	for range 2 {
		want(t, r.call(msg.Request{Target: ref(key), Handler: "drop", Identity: msg.Identity{IdempotencyKey: "k"}}), msg.CodeResourceExhausted)
	}
	r.wantRoot(key, "1")
}

func TestEntityGetsTheRefusalOfItsCallFromTheQueue(t *testing.T) {
	r := newFullRig(t)
	r.program["drop"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("d"), Handler: msg.HandlerRun, Payload: script(), Step: 1}}}
	}
	var replies []msg.Message
	r.program[msg.HandlerReplied] = func(turn *msg.Turn) *msg.Outcome {
		replies = append(replies, *turn.Message)
		return &msg.Outcome{}
	}
	r.mustCall("sender", "drop")
	for _, id := range []string{"a", "b", "c"} {
		r.signal(id, "go")
	}
	r.mustCall("sender", "drop")
	if len(replies) != 2 || replies[0].Sender.Kind != msg.QueueKind || replies[0].Err == nil || replies[1].Sender != flowRef("d") || len(r.reports) > 0 {
		t.Errorf("got %+v and the reports %+v, want a refusal of the queue and a reply of the run", replies, r.reports)
	}
}

func TestStartThatIsReplacedBeforeItsQueueAnswersGetsItsOwnEnd(t *testing.T) {
	r := newQueueRig(t, true)
	r.holding[msg.QueueAsk] = true
	start := msg.Request{Operation: msg.OperationSubmit, Target: flowRef("a"), Handler: msg.HandlerRun, OnConflict: msg.ConflictReplace, Payload: script(awaitPing)}
	first := r.request(start)
	start.Payload = script(awaitPing, awaitPing)
	second := r.request(start)

	r.finishHeld(msg.QueueAsk)

	if got := first.reply(t).Workflow; got == nil || got.Status != msg.WorkflowCancelled {
		t.Errorf("the first start: got %+v, want the end of its own run", got)
	}
	if got := second.reply(t).Workflow; got == nil || got.Status != msg.WorkflowRunning {
		t.Errorf("the second start: got %+v, want the open run", got)
	}
}
