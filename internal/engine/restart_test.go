package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/engine/rewind/family"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a restart loses nothing that it should keep, and the runs before it stay readable. Method:
// scripts on partitions that are driven by hand, with crashes and evictions.

func flowRig(t *testing.T) *rig { return newFlowRig(t, Limits{}) }

// restartFlow forces a restart as the caller ann. The key makes it happen once despite crashes.
func (r *rig) restartFlow(id, key string, options msg.RestartOptions, from ...msg.StepNumber) {
	r.t.Helper()
	r.restartWithPlan(msg.Request{Operation: msg.OperationRestart, Target: flowRef(id), Restart: options | msg.RestartForce, Steps: from,
		Marks: byAnn(key)}, key)
}

func byAnn(reason string) msg.Marks {
	marks := msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{Reason: reason}})
	marks.SetCaller("ann")
	return marks
}

// restartWithPlan is untilAnswered for a restart. It makes the plan for which the partition asks, as a server does.
func (r *rig) restartWithPlan(q msg.Request, key string) {
	r.t.Helper()
	reply := r.answerTo(q, key)
	if reply.Err == nil || reply.Workflow == nil {
		want(r.t, reply, "")
		return
	}

	asked := family.Restart{Target: q.Target, Old: historyIn(reply), Options: q.Restart, Kinds: r.config.Kinds}
	asked.Read = func(run msg.Holder) (family.History, *msg.Error) {
		found := r.historyOfRun(run.Workflow.Key, run.Run)
		return historyIn(found), found.Err
	}
	if len(q.Steps) > 0 {
		cut, _ := rewind.Before(q.Steps[0], q.Restart, reply.Workflow, asked.Old.Journal, reply.Workflow.Begin)
		asked.From = cut.From
	}
	plan, err := family.Decide(asked)
	if err != nil {
		r.t.Fatal(err)
	}

	q.Plan = &plan.RestartPlan
	r.untilAnswered(q, key)
}

func historyIn(reply msg.Reply) family.History {
	h := family.History{Workflow: reply.Workflow, Kept: reply.Workflows}
	if reply.State != nil {
		for _, entry := range journalOfReply(reply) {
			h.Journal = append(h.Journal, []byte(entry))
		}
	}
	return h
}

// untilAnswered repeats a request whose reply a crash has lost.
func (r *rig) untilAnswered(q msg.Request, key string) {
	r.t.Helper()
	want(r.t, r.answerTo(q, key), "")
}

func (r *rig) answerTo(q msg.Request, key string) msg.Reply {
	r.t.Helper()
	q.Identity.IdempotencyKey = key
	a := r.request(q)
	if a.isWaiting() {
		a = r.request(q)
	}
	return a.reply(r.t)
}

func (r *rig) submitOnce(id string, actions ...action) {
	r.t.Helper()
	r.untilAnswered(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: msg.HandlerRun, Payload: script(actions...)}, "start")
}

func (r *rig) signalOnce(id, text string) {
	r.t.Helper()
	r.untilAnswered(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: "ping", Payload: body(text)}, text)
}

func (r *rig) historyOfRun(id string, run msg.Index) msg.Reply {
	r.t.Helper()
	return r.call(msg.Request{Operation: msg.OperationHistory, Target: flowRef(id), Holder: msg.Holder{Run: run}})
}

func (r *rig) wantRuns(id, statuses string) {
	r.t.Helper()
	var got []string
	for _, w := range r.historyOfRun(id, 0).Workflows {
		got = append(got, fmt.Sprint(w.LineageOrZero().Earlier+1, ":", w.Status))
	}
	if strings.Join(got, " ") != statuses {
		r.t.Fatalf("runs of %s: got %q, want %q", id, got, statuses)
	}
}

func journalOfReply(reply msg.Reply) (entries []string) {
	if reply.State.Fields != nil {
		reply.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
			entries = append(entries, string(item))
			return true
		})
	}
	return entries
}

// TestEarlierRunsAreTheHistoriesThatWereReplaced compares the kept runs with the histories that were
// read before each restart, over random operations.
func TestEarlierRunsAreTheHistoriesThatWereReplaced(t *testing.T) {
	for seed := range uint64(fulltest.Count(1, 10)) {
		r, random := flowRig(t), rand.New(rand.NewPCG(seed, 0))
		actions := []action{{Do: "call", Name: "x"}, {Do: "await"}, {Do: "call", Name: "x"}, {Do: "fail"}}
		r.submitFlow("w", actions...)
		var replaced []msg.Reply
		for n := range 40 {
			before, key := r.historyOfRun("w", 0), fmt.Sprint(n)
			switch random.IntN(6) {
			case 0:
				r.signal("w", key)
			case 1:
				r.restart(nil)
			case 2:
				r.operate(msg.OperationTerminate, "w")
			case 3:
				actions[3].Name, replaced = key, append(replaced, before)
				r.untilAnswered(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun,
					Payload: script(actions...), OnConflict: msg.ConflictReplace, Marks: byAnn("")}, key)
			default:
				replaced = append(replaced, before)
				r.restartFlow("w", key, msg.RestartOptions(random.IntN(8)), []msg.StepNumber{2}[:random.IntN(2)]...)
			}
			r.sameAfterReplay()
		}
		for n, before := range replaced {
			got := r.historyOfRun("w", before.Workflow.Run)
			if n < len(replaced)-msg.EarlierRunsMax {
				want(t, got, msg.CodeNotFound)
				continue
			}
			want(t, got, "")
			l := got.Workflow.LineageOrZero()
			stopped := before.Workflow.Status.Ended() || got.Workflow.Status == msg.WorkflowTerminated && l.TerminatedBy.Caller == "ann"
			if !slices.Equal(journalOfReply(got), journalOfReply(before)) || int(l.Earlier) != n || !stopped || n > 0 && l.RestartedBy.Caller != "ann" {
				t.Fatalf("seed %d, run %d: got %+v with %+v, want the journal of %+v", seed, n+1, got.Workflow, l, before.Workflow)
			}
		}
	}
}

func TestEarlierRunsSurviveAnEvictionAndExpireOneByOne(t *testing.T) {
	r := newFlowRig(t, Limits{WorkflowRetention: time.Hour})
	r.submitFlow("w", action{Do: "await"}, action{Do: "fail"})
	r.signal("w", "1")
	r.advance(20 * time.Minute)
	r.restartFlow("w", "second", 0)
	r.signal("w", "2")
	r.saveAll()
	if r.partitions[r.place(flowRef("w"))].instances.byRef[flowRef("w")] != nil {
		t.Fatal("the run is still in memory")
	}
	r.sameAfterReplay()
	r.wantRuns("w", "1:failed 2:failed")
	r.advance(45 * time.Minute)
	r.wantRuns("w", "2:failed")
	r.restartFlow("w", "third", 0)
	r.restart(nil)
	r.wantRuns("w", "2:failed 3:running")
	r.advance(time.Hour)
	r.wantRuns("w", "3:running")
	r.sameAfterReplay()
}

func TestRestartDoesNotCopyTheJournalIntoItsRecord(t *testing.T) {
	r := newFlowRig(t, Limits{RecordBytesMax: 8 << 10})
	r.submitFlow("w", slices.Repeat([]action{{Do: "await"}}, 40)...)
	for range 30 {
		want(t, r.signal("w", strings.Repeat("s", 1000)), "")
	}
	first := r.describe("w").Run
	r.restartFlow("w", "again", 0)
	if got := len(journalOfReply(r.historyOfRun("w", first))); got != 31 {
		t.Errorf("got %d entries, want 31", got)
	}
	r.sameAfterReplay()
}

func TestRestartDropsQueuedSignalsOnlyOnRequest(t *testing.T) {
	for options, output := range map[msg.RestartOptions]string{0: "queued", msg.RestartDropSignals: "later"} {
		crashAfterEachRecord(t, flowRig, func(t *testing.T, r *rig) {
			r.submitOnce("w", action{Do: "await"})
			r.untilAnswered(msg.Request{Operation: msg.OperationPause, Target: flowRef("w")}, "pause")
			r.signalOnce("w", "queued")
			r.restartFlow("w", "again", options)
			r.request(msg.Request{Operation: msg.OperationResume, Target: flowRef("w")})
			r.advance(time.Second)
			if !r.describe("w").Status.Ended() {
				r.signalOnce("w", "later")
			}
			r.advance(time.Second)
			r.wantCompleted("w", output)
		})
	}
}

func TestChildThatARestartCancelsStartsAnew(t *testing.T) {
	crashAfterEachRecord(t, flowRig, func(t *testing.T, r *rig) {
		r.submitOnce("w", action{Do: "child", Name: "child", Sub: []action{{Do: "await"}}})
		r.advance(time.Second)
		r.restartFlow("w", "again", 0)
		r.advance(time.Second)
		r.wantRuns("child", "1:cancelled 2:running")
		r.signalOnce("child", "go")
		r.advance(time.Second)
		r.wantCompleted("w", `"go"`)
	})
}

func TestStartOfAChildWaitsUntilItsPausedRunHasStopped(t *testing.T) {
	r := flowRig(t)
	r.submitFlow("w", action{Do: "child", Name: "child", Sub: []action{{Do: "await"}}})
	want(t, r.operate(msg.OperationPause, "child"), "")
	r.restartFlow("w", "again", 0)
	r.advance(time.Minute)
	r.restart(nil)
	r.wantRuns("child", "1:running")
	want(t, r.operate(msg.OperationResume, "child"), "")
	r.wantRuns("child", "1:cancelled 2:running")
	r.wantRuns("w", "1:terminated 2:running")
}

func TestRestartStartsFailedDescendantsAnewOnceAndOnlyOnRequest(t *testing.T) {
	crashAfterEachRecord(t, flowRig, func(t *testing.T, r *rig) {
		grandchild := action{Do: "child", Name: "grandchild", Sub: []action{{Do: "fail"}}}
		child := action{Do: "child", Name: "child", Sub: []action{grandchild, {Do: "fail"}}}
		r.submitOnce("w", action{Do: "child", Name: "good"}, child, child)
		r.advance(time.Second)
		r.restartFlow("w", "plain", 0)
		r.advance(time.Second)
		r.wantRuns("child", "1:failed")
		r.restartFlow("w", "with children", msg.RestartChildren)
		r.advance(time.Second)
		r.wantRuns("good", "1:completed")
		r.wantRuns("child", "1:failed 2:failed")
		r.wantRuns("grandchild", "1:failed 2:failed")
	})
}

func TestRestartKeepsAnOutcomeInAnInboxThatIsNotQueuedYet(t *testing.T) {
	r := flowRig(t)
	r.submitFlow("w", action{Do: "promise"})
	want(t, r.operate(msg.OperationPause, "w"), "")
	promise := r.describe("w").Promise(flowRef("w"), 1)
	want(t, r.call(msg.Request{Operation: msg.OperationResolve, Target: flowRef("w"), Promise: promise, Payload: body("value")}), "")
	n := r.place(flowRef("w"))
	r.partitions[n] = r.rebuild(n)
	r.out.Reset()
	r.partitions[n].Recover(r.now, 1, nil, &r.out) // and no tick follows
	r.dispatch(r.partitions[n])
	r.restartFlow("w", "again", 0, 2)
	r.operate(msg.OperationResume, "w")
	r.wantCompleted("w", "value")
}
