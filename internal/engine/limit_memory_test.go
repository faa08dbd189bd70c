package engine

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: during a shortage of memory no request adds to the state, and everything else goes on.
// Method: partitions that are driven by hand.

// setShort tells all partitions whether the process is short of memory.
func (r *rig) setShort(short bool) {
	for n := range r.partitions {
		r.step(msg.Partition(n), msg.Command{Kind: msg.CommandShortage, Short: short})
	}
}

// wantShort fails the test unless a request is refused for lack of memory, without a record.
func (r *rig) wantShort(q msg.Request) {
	r.t.Helper()
	records := len(r.log)
	if err := r.call(q).Err; err == nil || err.Code != msg.CodeResourceExhausted || !err.Has(msg.CodeMemoryShort) || len(r.log) != records {
		r.t.Fatalf("%+v: got %v and %d records, want a refusal for lack of memory and no record", q, err, len(r.log)-records)
	}
}

func TestShortageRefusesTheCallsThatNeedMemory(t *testing.T) {
	root := func(text string) *msg.Payload { return &msg.Payload{Body: []byte(text)} }
	put := func(key, value string) msg.Change {
		return msg.Change{Kind: msg.ChangePut, Field: "m", Key: key, Value: []byte(value)}
	}
	remove := msg.Change{Kind: msg.ChangeRemove, Field: "m", Key: "k"}
	remind := func(name string) []msg.Reminder {
		return []msg.Reminder{{Name: name, Handler: "add", Due: msg.Never - 1}}
	}
	send := []msg.Outgoing{{Target: ref("other"), Handler: "add"}}
	failed := msg.Invalid("no")
	for _, c := range []struct {
		name, key, idempotency string
		outcome                msg.Outcome
		refused                bool
	}{
		{"a new entity", "new", "", msg.Outcome{Root: root("")}, true},
		{"a larger root", "a", "", msg.Outcome{Root: root("large")}, true},
		{"a new entry", "a", "", msg.Outcome{Changes: []msg.Change{put("l", "")}}, true},
		{"a larger entry", "a", "", msg.Outcome{Changes: []msg.Change{put("k", "large")}}, true},
		{"a new reminder", "a", "", msg.Outcome{Remind: remind("s")}, true},
		{"a message", "a", "", msg.Outcome{Sends: send}, true},
		{"a tail call", "a", "", msg.Outcome{Tail: &send[0]}, true},
		{"an activity", "a", "", msg.Outcome{Tasks: []msg.Task{{Activity: "pay"}}}, true},
		{"an idempotency key", "a", "key", msg.Outcome{}, true},
		{"an error with an idempotency key", "a", "key", msg.Outcome{Err: failed}, true},
		{"a larger root that an error keeps", "a", "", msg.Outcome{Err: failed, Keep: true, Root: root("large")}, true},
		{"a message with the deletion of nothing", "new", "", msg.Outcome{Delete: true, Sends: send}, true},
		{"no change", "a", "", msg.Outcome{}, false},
		{"an error", "a", "", msg.Outcome{Err: failed, Root: root("large")}, false},
		{"values of the same size", "a", "", msg.Outcome{Root: root("new"), Changes: []msg.Change{put("k", "new")}, Remind: remind("r")}, false},
		{"a smaller root", "a", "key", msg.Outcome{Root: root("s")}, false},
		{"a removal that the root counts", "a", "key", msg.Outcome{Root: root("large"), Changes: []msg.Change{remove}}, false},
		{"a cleared reminder", "a", "key", msg.Outcome{Forget: []string{"r"}}, false},
		{"a deletion with a message", "a", "key", msg.Outcome{Delete: true, Sends: send}, false},
		{"an exempt outcome", "new", "", msg.Outcome{Root: root("large"), Exempt: true}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, 2, Limits{}, thing("add", "fill", "try"))
			r.program["add"], r.program["try"] = add, func(*msg.Turn) *msg.Outcome { o := c.outcome; return &o }
			r.program["fill"] = func(*msg.Turn) *msg.Outcome {
				return &msg.Outcome{Root: root("old"), Changes: []msg.Change{put("k", "old")}, Remind: remind("r")}
			}
			r.mustCall("a", "fill")
			r.setShort(true)
			q := msg.Request{Target: ref(c.key), Handler: "try", Identity: msg.Identity{IdempotencyKey: c.idempotency}}
			if c.refused {
				r.wantShort(q)
				r.setShort(false) // the refusal was not remembered for the key
			}
			if got := r.request(q).reply(t).Err; got != nil && got.Code != failed.Code {
				t.Errorf("got %v, want the outcome of the handler", got)
			}
			r.sameAfterReplay()
		})
	}
}

func TestShortageRefusesNewWorkAndAnswersItsRepeats(t *testing.T) {
	waits := script(action{Do: "await"}, action{Do: "await"})
	for name, q := range map[string]msg.Request{
		"call":        {Target: ref("a"), Handler: "add"},
		"message":     {Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"},
		"event":       {Operation: msg.OperationRaise, Target: ref("a"), Handler: "moved", Refs: refs("a")},
		"start":       {Operation: msg.OperationSubmit, Target: flowRef("new"), Handler: msg.HandlerRun, Payload: waits},
		"whole run":   {Target: flowRef("new"), Handler: msg.HandlerRun, Payload: script()},
		"replacement": {Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(), OnConflict: msg.ConflictReplace},
		"signal":      {Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: "ping"},
		"restart":     {Operation: msg.OperationRestart, Target: flowRef("w")},
	} {
		t.Run(name, func(t *testing.T) {
			r := newEventRig(t, Limits{})
			want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, Payload: waits}), "")
			r.advance(time.Second)
			q.Identity.IdempotencyKey = "key"
			r.setShort(true)
			r.wantShort(q)
			r.setShort(false)
			want(t, r.call(q), "")
			r.advance(time.Second)
			r.restart(nil)
			r.setShort(true)
			records := len(r.log)
			if want(t, r.call(q), ""); len(r.log) != records {
				t.Errorf("the repeat wrote %d records, want none", len(r.log)-records)
			}
		})
	}
}

func TestShortageRefusesAnInitialiser(t *testing.T) {
	r := newMadeRig(t)
	r.setShort(true)
	r.wantShort(msg.Request{Target: madeRef("a"), Handler: "add"})
	r.sameAfterReplay()
}

func TestShortageKeepsADeadLetter(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 1}, thing("add"))
	r.program["add"] = panicking
	id := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"}).Invocation
	r.setShort(true)
	r.wantShort(msg.Request{Operation: msg.OperationRedeliver, Invocation: id})
	want(t, r.call(msg.Request{Operation: msg.OperationDiscard, Invocation: id}), "")
}

func TestAcceptedWorkGoesOnDuringAShortage(t *testing.T) {
	begin := func(t *testing.T) *rig { return newFlowRig(t, Limits{}) }
	crashAfterEachRecord(t, begin, func(t *testing.T, r *rig) {
		steps := []action{{Do: "activity", Name: "pay"}, {Do: "call", Name: "x"}, {Do: "child", Name: "c", Sub: []action{{Do: "call", Name: "y"}}}}
		r.submitFlow("w", steps...)
		r.submitFlow("cancelled", action{Do: "await"})
		r.submitFlow("terminated", action{Do: "await"})
		r.setShort(true)
		r.submitFlow("w", steps...) // attaches
		want(t, r.operate(msg.OperationCancel, "cancelled"), "")
		want(t, r.operate(msg.OperationTerminate, "terminated"), "")
		for range 3 {
			r.setShort(true) // after a crash, too
			r.performAll(1, "paid")
		}
		r.wantCompleted("w", `paid 1 "1"`)
		if !r.describe("cancelled").Status.Ended() || !r.describe("terminated").Status.Ended() {
			t.Error("a run has not stopped")
		}
		wantResult(t, r.call(msg.Request{Target: ref("x"), Handler: "get"}), "1")
		want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("x"), Identity: msg.Identity{IdempotencyKey: "key"}}), "")
		r.wantRoot("x", "")
	})
}

func TestShortageDeletesExpiredAnswersWithoutRequests(t *testing.T) {
	r := newRig(t, 1, Limits{Retention: time.Hour}, thing("add"))
	r.program["add"], r.unverified = add, true
	for n := range 1200 { // more than one step deletes
		if n == 1190 {
			r.advance(30 * time.Minute)
		}
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "add", Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}}), "")
	}
	r.advance(31 * time.Minute)
	r.setShort(true)
	r.advance(time.Second)
	if got := r.partitions[0].Stats().Answers; got != 10 {
		t.Errorf("got %d answers, want the 10 that have not expired", got)
	}
	r.sameAfterReplay()
}

func TestHeavyRunIsNamedWhileItsInputsAreOpen(t *testing.T) {
	r := newFlowRig(t, Limits{HeavyRunBytes: 10_000})
	fanOut := func(name string, parts int) []action {
		part := action{Do: "activity", Name: name, Start: true, Task: msg.Task{Input: body(strings.Repeat("x", 1000))}}
		return append(slices.Repeat([]action{part}, parts), action{Do: "gather"})
	}
	wantNamed := func(when string, inLog, inOverview []msg.HeavyRun) {
		t.Helper()
		var logged, shown []msg.HeavyRun
		for _, report := range r.reports {
			logged = append(logged, report.Findings.Heavy...)
		}
		r.reports = nil
		for n := range r.partitions {
			shown = append(shown, r.survey(msg.Survey{Subject: msg.SubjectOverview, Partition: msg.Partition(n)}).Findings.Heavy...)
		}
		if !slices.Equal(logged, inLog) || !slices.Equal(shown, inOverview) {
			t.Errorf("%s: got %v in the log and %v in the overview, want %v and %v", when, logged, shown, inLog, inOverview)
		}
	}
	wide := func(parts int) []msg.HeavyRun {
		return []msg.HeavyRun{{Ref: flowRef("wide"), Activities: parts, Bytes: parts * 1000}}
	}

	r.submitFlow("neighbour", fanOut("render", 10)...)
	r.submitFlow("wide", fanOut("pay", 12)...)
	wantNamed("at the start", wide(11), wide(12))
	r.restart(nil)
	r.reports = nil // Rows are loaded after the recovery, and warn again.
	r.setShort(true)
	r.setShort(true)
	wantNamed("in a shortage after a restart", wide(12), wide(12))
	r.performed("pay", msg.TaskOutcome{})
	r.performed("pay", msg.TaskOutcome{})
	wantNamed("at the limit", nil, nil)
}

func TestCheckAfterAStartSkipsAHeavyJournalAndLeavesItWhole(t *testing.T) {
	for name, stored := range map[string]bool{"in the store": true, "in memory": false} {
		t.Run(name, func(t *testing.T) {
			r, d := newRowsRig(t, Limits{HeavyRunBytes: 4000})
			var checked []string
			r.program[msg.HandlerCheck] = func(turn *msg.Turn) *msg.Outcome {
				checked = append(checked, turn.Message.Target.Key)
				return &msg.Outcome{}
			}
			for _, id := range []string{"a", "heavy", "z"} {
				r.submitFlow(id, action{Do: "await"}, action{Do: "await"})
			}
			text := strings.Repeat("x", 5000)
			want(t, r.signal("heavy", text), "")
			r.saveAll()
			r.restart(nil)
			if !stored {
				d.keep = math.MaxInt
				r.describe("heavy")
			}

			skipped := 0
			for !r.partitions[0].checks.done {
				if r.call(msg.Request{Operation: msg.OperationCheck}).Err != nil {
					skipped++
				}
			}
			if !slices.Equal(checked, []string{"a", "z"}) || skipped != 1 {
				t.Errorf("got the checks %q and %d skipped runs, want a, z and 1", checked, skipped)
			}
			want(t, r.signal("heavy", "end"), "")
			if got := string(r.describe("heavy").Output.Body); !strings.Contains(got, text) {
				t.Errorf("got a result of %d bytes, want one with the first signal", len(got))
			}
			r.sameAfterReplay()
		})
	}
}
