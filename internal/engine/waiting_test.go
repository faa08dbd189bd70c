package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: each accepted message and each activity is listed with its age and its obstacle, and can be ended without
// vanishing. Method: partitions that are driven by hand, with rows that leave memory, and crashes.

// waiting returns the items of all partitions, the oldest first.
func (r *rig) waiting() []msg.Row {
	r.t.Helper()
	sum := scan.Sum{Survey: msg.Survey{Subject: msg.SubjectWaiting, Limit: 1000}}
	for n := range r.partitions {
		q := sum.Survey
		for more := true; more; more = q.From.Kind != "" {
			a := &caller{}
			q.Partition = msg.Partition(n)
			r.step(q.Partition, msg.Command{Kind: msg.CommandRequest, Request: q.Request(), Waiter: a})
			sum.Add(a.reply(r.t).Findings)
			q.From = a.reply(r.t).Findings.Next
		}
	}
	sum.Cut()
	return sum.Rows
}

// wantWaiting fails the test unless the items are these, each as "KEY HANDLER OBSTACLE" and in any order. It returns
// them in the order of the arguments.
func (r *rig) wantWaiting(items ...string) (ordered []msg.Row) {
	r.t.Helper()
	rows := r.waiting()
	var got []string
	for _, row := range rows {
		got = append(got, fmt.Sprint(row.Ref.Key, " ", row.Item.Handler, " ", row.Item.Pending.Obstacle))
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(items))) {
		r.t.Fatalf("got items %q, want %q", got, items)
	}
	for _, item := range items {
		n := slices.Index(got, item)
		ordered, got[n] = append(ordered, rows[n]), ""
	}
	return ordered
}

func (r *rig) endItem(row msg.Row) msg.Reply {
	r.t.Helper()
	id, _ := msg.ParseItemID(row.Name)
	return r.call(*id.EndRequest(row.Ref))
}

// wantBuried fails the test unless the dead letters have these inputs, and a reason with a text.
func (r *rig) wantBuried(reason string, inputs ...string) (letters []*msg.DeadLetter) {
	r.t.Helper()
	var got []string
	for _, p := range r.partitions {
		letters = append(letters, p.deadLetters.Values()...)
	}
	for _, d := range letters {
		if got = append(got, string(d.Message.Payload.Body)); !strings.Contains(d.Reason, reason) {
			r.t.Errorf("got reason %q, want one with %q", d.Reason, reason)
		}
	}
	if slices.Sort(got); !slices.Equal(got, inputs) {
		r.t.Fatalf("got dead letters %q, want %q", got, inputs)
	}
	return letters
}

func sentMail(text string) action {
	a := queuedMail(msg.Task{Input: body(text), Silent: true})
	a.Start = true
	return a
}

func (r *rig) stepOf(op msg.Operation, id string, step msg.StepNumber) msg.Reply {
	r.t.Helper()
	return r.call(msg.Request{Operation: op, Target: flowRef(id), Steps: []msg.StepNumber{step}})
}

func TestOperatorFailsASentActivityAfterTheEndOfItsRun(t *testing.T) {
	for name, after := range map[string]func(*rig){
		"ended":   func(*rig) {},
		"expired": func(r *rig) { r.advance(8 * 24 * time.Hour) },
		"restarted": func(r *rig) {
			want(r.t, r.call(msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: flowRef("p"), Payload: script(action{Do: "await"})}), "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newQueueRig(t, false)
			r.submitFlow("p", sentMail("first"))
			r.submitFlow("n", sentMail("next"))
			run := r.takeAttempt()
			after(r)
			r.wantWaiting("p mail running", "n mail permit")
			want(t, r.stepOf(msg.OperationFailStep, "p", 1), "")
			if len(r.interrupted) != 1 || r.interrupted[0].Token() != run.Token() {
				t.Fatalf("got interruptions %+v, want that of the attempt", r.interrupted)
			}
			r.used(run, returned, &msg.TaskOutcome{Err: errBusy, Retryable: true})
			r.advance(time.Second)
			r.wantTickets("n")
			r.wantWaiting("n mail running")
			r.wantBuried("an operator has ended activity mail", "first")
			if reply := r.stepOf(msg.OperationFailStep, "p", 1); reply.Err == nil {
				t.Error("the activity was failed twice")
			}
			r.sameAfterReplay()
		})
	}
}

func TestStepOfThePresentRunNamesNoActivityOfAnEarlierOne(t *testing.T) {
	r := newQueueRig(t, false)
	r.submitFlow("p", sentMail("old"))
	want(t, r.call(msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: flowRef("p"), Payload: script(sentMail("new"))}), "")
	want(t, r.stepOf(msg.OperationFailStep, "p", 2), msg.CodeConflict)
	want(t, r.stepOf(msg.OperationFailStep, "p", 1), "")
	r.wantBuried("operator", "new")
	want(t, r.stepOf(msg.OperationFailStep, "p", 1), msg.CodeConflict)
	r.wantBuried("operator", "new")
}

func TestOperatorRetriesASentActivityOfAnEndedRun(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.submitFlow("p", action{Do: "activity", Name: "pay", Start: true, Task: msg.Task{Silent: true, Retry: msg.Retry{First: time.Hour, Max: time.Hour}}})
	r.performed("pay", busyWith(errBusy))
	r.saveAll()
	if item := r.wantWaiting("p pay retrying")[0].Item; item.Pending.Attempt != 2 || item.Pending.Err.Code != "busy" || !item.Sent {
		t.Errorf("got %+v, want attempt 2 of a sent activity, with the last error", item)
	}
	want(t, r.stepOf(msg.OperationRetryStep, "p", 1), "")
	want(t, r.endItem(r.wantWaiting("p pay running")[0]), "")
	r.wantBuried("after the error "+errBusy.Error(), fmt.Sprint("requested at ", startTime))
}

func TestActivityOfADeletedEntityIsEndedWithoutItsCodeInEveryCrash(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { return newQueueRig(t, false) }, func(t *testing.T, r *rig) {
		crashAfter := r.crashAfter
		r.crashAfter = 0
		r.mustCall("a", "mail")
		r.mustCall("b", "mail")
		want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")}), "")
		r.config.Kinds = r.config.Kinds[1:]
		r.restart(nil)
		r.crashAfter = crashAfter
		for _, row := range r.wantWaiting("b mail permit", "a mail running") {
			want(t, r.endItem(row), "")
		}
		r.workOff()
		r.wantWaiting()
		r.wantTickets()
		r.wantBuried("an operator has ended activity mail", "", "")
	})
}

func TestEndOfACalledActivityGivesItsStepTheError(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.submitFlow("p", action{Do: "activity", Name: "pay"})
	want(t, r.endItem(r.wantWaiting("p pay running")[0]), "")
	r.wantCompleted("p", msg.CodeFailed)
	r.wantBuried("")
}

func TestEarlySignalsKeepTheirAgesAndEndOneByOne(t *testing.T) {
	for name, r := range map[string]*rig{"evicting": newFlowRig(t, Limits{}), "with room": newFlowRig(t, Limits{}).withRoom()} {
		first := r.signal("typo", "one").Invocation
		r.advance(time.Hour)
		r.signal("typo", "two")
		r.advance(time.Hour)
		r.restart(nil)
		rows := r.wantWaiting("typo ping start", "typo ping start")
		if rows[0].Time != startTime || rows[1].Time != startTime.Add(time.Hour) || rows[0].Item.Pending.Due != startTime.Add(7*24*time.Hour) {
			t.Errorf("%s: got %+v, want the times of their arrivals, and an expiry after a week", name, rows)
		}
		if got := r.survey(msg.Survey{Partition: rows[0].Partition}).Findings.Oldest.Time; got != startTime {
			t.Errorf("%s: the overview has the oldest input since %d, want %d", name, got, startTime)
		}
		want(t, r.endItem(rows[0]), "")
		want(t, r.endItem(rows[0]), msg.CodeNotFound)
		if r.wantBuried("an operator", "one"); r.status(first) != msg.StatusFailed {
			t.Errorf("%s: the submission is %s, want it failed", name, r.status(first))
		}
		r.submitFlow("typo", action{Do: "await"})
		r.wantCompleted("typo", "two")
		r.sameAfterReplay()
	}
}

func TestSignalWithoutARunBecomesADeadLetterInEveryCrash(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { return newFlowRig(t, Limits{SignalRetention: 10 * time.Hour}) }, func(t *testing.T, r *rig) {
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("typo"), Handler: "ping", Payload: body("delayed"), NotBefore: r.now.Add(5 * time.Hour)}), "")
		r.signal("typo", "plain")
		r.signal("late", "used")
		r.advance(9 * time.Hour)
		r.saveAll()
		r.restart(nil)
		r.submitFlow("late", action{Do: "await"})
		r.advance(time.Hour - time.Second)
		r.wantBuried("")
		r.advance(time.Second)
		r.wantBuried("no run of flow/typo has started within 10h0m0s", "plain")
		r.advance(5 * time.Hour)
		letters := r.wantBuried("no run", "delayed", "plain")
		r.wantWaiting()
		r.wantCompleted("late", "used")
		want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID}), "")
		r.advance(9 * time.Hour)
		r.submitFlow("typo", action{Do: "await"})
		r.wantCompleted("typo", string(letters[0].Message.Payload.Body))
	})
}

func TestDelayedSignalAndSignalOfAnEntityExpire(t *testing.T) {
	r := newFlowRig(t, Limits{SignalRetention: time.Hour})
	r.program["add"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("x"), Handler: "ping", Payload: body("now")},
			{Target: flowRef("y"), Handler: "ping", Payload: body("later"), NotBefore: r.now.Add(2 * time.Hour)}}}
	}
	r.mustCall("a", "add")
	r.advance(2 * time.Second)
	r.saveAll()
	if r.partitions[r.place(flowRef("y"))].instances.get(flowRef("y")) != nil {
		t.Fatal("the instance of the delayed signal is in memory")
	}
	r.wantWaiting("x ping start", "y ping time")
	r.advance(time.Hour)
	r.wantBuried("no run", "now")
	r.advance(time.Hour)
	r.advance(time.Hour + 2*time.Minute)
	r.wantBuried("no run", "later", "now")
	r.sameAfterReplay()
}

// An earlier release leaves a signal without a time in its rows, and with one in its log. Neither has Record.Dated.
func TestSignalOfAnEarlierReleaseHasItsWholeRetentionAfterTheUpgrade(t *testing.T) {
	for _, since := range []msg.Time{0, startTime} {
		r := newFlowRig(t, Limits{SignalRetention: 10 * time.Hour})
		old := &msg.Record{Kind: msg.RecordAccept, Partition: r.place(flowRef("w")), Index: 1, Time: since,
			Accepted: &msg.Message{Kind: msg.MessageSend, Target: flowRef("w"), Handler: "ping", Payload: body("old")}}
		r.log, r.now = []logged{{old.Partition, 1, msg.AppendRecord(nil, old)}}, r.now.Add(100*time.Hour)
		r.restart(nil)
		r.advance(6 * time.Hour)
		r.saveAll()
		r.restart(nil)
		r.advance(4*time.Hour - time.Second)
		if got := r.wantWaiting("w ping start")[0].Time; got != since {
			t.Errorf("got the time %d, want %d", got, since)
		}
		r.advance(time.Second)
		r.wantBuried("no run", "old")
		r.sameAfterReplay()
	}
}

func TestDeferredAndDelayedInputsAreEndedInEveryCrash(t *testing.T) {
	end := func(obstacle msg.Obstacle) func(*rig) {
		return func(r *rig) {
			rows := r.waiting()
			want(r.t, r.endItem(rows[slices.IndexFunc(rows, func(row msg.Row) bool { return row.Item.Pending.Obstacle == obstacle })]), "")
		}
	}
	crashEverywhere(t, func(t *testing.T) *rig { return newMachine(t, 1, Limits{}) }, []func(*rig){
		submitting("a", "job", "1"), submitting("a", "job", "2"),
		func(r *rig) {
			want(r.t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "job", Payload: body("3"), NotBefore: r.now.Add(time.Hour)}), "")
		},
		end(msg.ObstacleDeferred), end(msg.ObstacleTime), submitting("a", "open", ""),
	}, func(_ *testing.T, r *rig) {
		r.advance(2 * time.Hour)
		r.wantRoot("a", "open2")
		r.wantBuried("an operator", "1", "3")
		r.wantWaiting()
		r.sameAfterReplay()
	})
}

func TestInputsOfAParkedEntityAreEndedAndTheirCallersGetAnError(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.program["add"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "broken", Park: true} }
	r.submit("a", "add", "culprit")
	r.submitFlow("p", action{Do: "call", Name: "a"})
	r.advance(2 * time.Second)
	r.submit("a", "add", "last")
	rows := r.wantWaiting("a add parked", "a add parked", "a add parked")
	want(t, r.endItem(rows[1]), "")
	r.wantCompleted("p", msg.CodeFailed)
	r.program["add"] = add
	want(t, r.endItem(rows[0]), "")
	r.wantRoot("a", "1")
	r.wantBuried("an operator", "", "culprit")
	r.sameAfterReplay()
}

func TestRunningInputAndOutcomeOfAStepAreNotEnded(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.holding["add"] = true
	r.submit("a", "add", "first")
	r.submit("a", "add", "second")
	r.submitFlow("p", action{Do: "activity", Name: "pay"})
	want(t, r.operate(msg.OperationPause, "p"), "")
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	r.signal("p", "signal")
	rows := r.wantWaiting("a add running", "p "+msg.HandlerRun+" paused", "a add queued", "p ping paused")
	for n, code := range []string{msg.CodeConflict, msg.CodeConflict, "", ""} {
		want(t, r.endItem(rows[n]), code)
	}
	r.finishHeld("add")
	want(t, r.operate(msg.OperationResume, "p"), "")
	r.wantRoot("a", "1")
	r.wantCompleted("p", "paid")
	r.wantBuried("an operator", "second", "signal")
	r.sameAfterReplay()
}

func TestEndedEventIsAppliedNowhereAndAnEndedLockRequestFails(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { return newEventRig(t, Limits{}) }, func(t *testing.T, r *rig) {
		crashAfter, keys := r.crashAfter, r.keysOn(0, 2)
		r.crashAfter = 0
		slices.Sort(keys)
		r.submitFlow("holder", locks(keys[1]), action{Do: "await"})
		r.submitFlow("raiser", raising("moved", keys...))
		r.submitFlow("locker", locks(keys[1]))
		r.advance(2 * time.Second)
		r.crashAfter = crashAfter
		for _, row := range r.wantWaiting(keys[1]+" moved locked", keys[1]+"  locked") {
			want(t, r.endItem(row), "")
		}
		r.advance(2 * time.Second)
		r.wantCompleted("raiser", msg.CodeFailed)
		r.wantCompleted("locker", msg.CodeFailed)
		r.mustCall(keys[0], "add")
		r.wantRoot(keys[0], "1")
		r.wantWaiting()
	})
}

func TestExpiryOfSignalsDeletesNoDeadLetter(t *testing.T) {
	r := newFlowRig(t, Limits{SignalRetention: time.Hour, DeadLettersMax: 4})
	for _, text := range []string{"a", "b", "c", "d", "e"} {
		r.signal("typo", text)
		r.advance(time.Second)
	}
	r.advance(10 * time.Hour)
	r.wantBuried("no run", "a", "b", "c", "d", "e")
	r.wantWaiting()
	r.sameAfterReplay()
}

func TestRunThatHasNotBegunIsListedAndCanBeEnded(t *testing.T) {
	r := newQueueRig(t, true)
	r.submitFlow("h", action{Do: "await"})
	r.submitFlow("n", action{Do: "await"})
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("later"), Handler: msg.HandlerRun, Payload: script(), NotBefore: r.now.Add(time.Hour)}), "")
	r.saveAll()
	for _, row := range r.wantWaiting("n run permit", "later run time") {
		want(t, r.endItem(row), "")
		want(t, r.endItem(row), msg.CodeNotFound)
		if got := r.describe(row.Ref.Key).Status; got != msg.WorkflowTerminated {
			t.Errorf("%s is %s, want it terminated", row.Ref, got)
		}
	}
	r.wantWaiting()
	r.wantTickets("h")
	r.sameAfterReplay()
}

// Such a ticket is not debounced, so it cannot supersede newer work.
func TestRedeliveredActivityAsksAsWorkThatWasAcceptedBefore(t *testing.T) {
	r, again := newQueueRig(t, false), []bool(nil)
	ask := r.program[msg.QueueAsk]
	r.program[msg.QueueAsk] = func(t *msg.Turn) *msg.Outcome {
		note, _ := msg.DecodeNote(t.Message.Payload.Body)
		again = append(again, note.Again)
		return ask(t)
	}
	r.submitFlow("p", sentMail("old"))
	want(t, r.stepOf(msg.OperationFailStep, "p", 1), "")
	want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: r.wantBuried("operator", "old")[0].ID}), "")
	if !slices.Equal(again, []bool{false, true}) {
		t.Errorf("got tickets with Again %v, want it only for the redelivery", again)
	}
}

func TestFindSearchesWholeInputsInBoundedSlices(t *testing.T) {
	const count = 3
	r, text := newErasureRig(t), strings.Repeat("x", 200<<10)+"Needle"
	for n := range count {
		r.submitFlow(fmt.Sprint(n), action{Do: "await", Name: text})
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "fail", Payload: body(text)}), "")
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(fmt.Sprint(n)), Handler: "add", Payload: body(text), NotBefore: r.now.Add(time.Hour)}), "")
	}
	for _, subject := range []msg.Subject{msg.SubjectRuns, msg.SubjectWaiting, msg.SubjectDeadLetters} {
		found := 0
		for n := range r.partitions {
			q := msg.Survey{Subject: subject, Partition: msg.Partition(n), Find: "needle", Limit: 10}
			for more := true; more; more = q.From.Kind != "" {
				a := &caller{}
				r.step(q.Partition, msg.Command{Kind: msg.CommandRequest, Request: q.Request(), Waiter: a})
				f := a.reply(t).Findings
				if len(f.Rows) > 1 || subject == msg.SubjectWaiting && len(f.Rows) == 1 && len(f.Rows[0].Item.Input.Body) > 0 {
					t.Errorf("subject %d: got %d rows in a slice, want at most one, and no large input of an item", subject, len(f.Rows))
				}
				found, q.From = found+len(f.Rows), f.Next
			}
		}
		if found != count {
			t.Errorf("subject %d: got %d rows, want %d", subject, found, count)
		}
	}
}
