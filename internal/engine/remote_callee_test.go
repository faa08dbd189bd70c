package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a start of another application has one outcome under its key, and stops only a run that it has begun. Method:
// its id gets other runs in each way that there is, on partitions that are driven by hand and crash after each record.

func remoteStart(id, key string, policy msg.ConflictPolicy, actions ...action) msg.Request {
	start := msg.Request{
		Operation: msg.OperationSubmit, Mode: msg.ModeWorkflow, Target: flowRef(id), Handler: msg.HandlerRun,
		Payload: script(actions...), Identity: msg.Identity{IdempotencyKey: key}, Remote: true,
	}
	start.OnConflict = policy
	return start
}

// startRemotely makes a start that must be accepted.
func (r *rig) startRemotely(id, key string, policy msg.ConflictPolicy, actions ...action) {
	r.t.Helper()
	r.untilAnswered(remoteStart(id, key, policy, actions...), key)
}

func cancellationBy(id, start string) msg.Request {
	return msg.Request{Operation: msg.OperationCancel, Target: flowRef(id), Marks: msg.MarksOf(msg.RareMarks{Remote: msg.RemoteMarks{StartKey: start}}), Remote: true}
}

func (r *rig) cancelByStart(id, start string) {
	r.t.Helper()
	r.untilAnswered(cancellationBy(id, start), "cancel "+start)
}

// awaitKeys asks for some starts of one id.
func (r *rig) awaitKeys(id string, wait bool, keys ...string) *caller {
	r.t.Helper()
	q := msg.Request{Operation: msg.OperationAwait, Mode: msg.ModeWorkflow, Target: flowRef(id), Wait: wait}
	for _, key := range keys {
		q.Starts = append(q.Starts, msg.NamedStart{ID: id, Key: key})
	}
	return r.request(q)
}

// wantEnds compares the starts that are not pending, each as "key=outcome", with a star if it owns the present run.
func (r *rig) wantEnds(id, keys, wanted string) {
	r.t.Helper()
	reply := r.awaitKeys(id, false, strings.Fields(keys)...).reply(r.t)
	want(r.t, reply, "")

	var got []string
	for _, end := range reply.TakeEnds() {
		outcome := strings.Trim(string(end.Output.Body), `"`)
		switch {
		case !end.Known:
			outcome = "unknown"
		case end.Err != nil:
			outcome = end.Err.Code
		}
		if end.Own {
			outcome += "*"
		}
		got = append(got, end.Key+"="+outcome)
	}
	wantText(r.t, "the ends of "+keys, wanted, strings.Join(got, " "))
}

// passRetention lets time pass until the answers and runs with that retention are gone.
func (r *rig) passRetention(retention time.Duration) {
	r.t.Helper()
	r.advance(2 * retention)
	for _, p := range r.partitions {
		r.mustCall(r.keysOn(p.config.Partition, 1)[0], "add") // Any record prunes answers.
	}
}

func TestRemoteStartKeepsItsOutcomeWhenItsIDGetsOtherRuns(t *testing.T) {
	begin := func(t *testing.T) *rig { return newFlowRig(t, Limits{WorkflowRetention: time.Hour}) }
	crashAfterEachRecord(t, begin, func(t *testing.T, r *rig) {
		passes := []action{awaitPing, {Do: "again", Sub: []action{awaitPing}}}
		r.startRemotely("w", "owner", msg.ConflictAttach, passes...)
		r.startRemotely("w", "joiner", msg.ConflictAttach, passes...)
		r.restartFlow("w", "while it is open", 0)
		r.signalOnce("w", "first")
		r.wantEnds("w", "owner joiner stranger", "stranger=unknown")

		r.signalOnce("w", "second")
		r.startRemotely("w", "late", msg.ConflictAttach, passes...)
		r.wantEnds("w", "owner joiner late", "owner=second* joiner=second late=second")

		r.restartFlow("w", "after its end", 0)
		r.wantEnds("w", "owner", "owner=second*")
		r.untilAnswered(msg.Request{Operation: msg.OperationTerminate, Target: flowRef("w")}, "terminate")

		r.startRemotely("w", "renewer", msg.ConflictRenew, awaitPing)
		r.wantEnds("w", "owner renewer", "owner=second")

		replacement := msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(), OnConflict: msg.ConflictReplace}
		r.untilAnswered(replacement, "replace")
		r.advance(3 * time.Hour)
		r.startRemotely("w", "renewer", msg.ConflictRenew, awaitPing)
		r.wantEnds("w", "owner joiner renewer", "owner=second joiner=second renewer=cancelled")
		if got := r.operate(msg.OperationDescribe, "w").Workflow; got != nil {
			t.Errorf("got the run %+v, want none: the last one has expired, and the start was a repeat", got)
		}
	})
}

func TestRunThatAStartOwnsStandsInForItsExpiredAnswer(t *testing.T) {
	r := newFlowRig(t, Limits{Retention: time.Hour})
	r.startRemotely("w", "owner", msg.ConflictRenew, awaitPing)
	r.startRemotely("w", "joiner", msg.ConflictAttach, awaitPing)
	r.signalOnce("w", "first")
	r.passRetention(time.Hour)
	r.wantEnds("w", "owner joiner", "owner=first* joiner=unknown")

	r.startRemotely("w", "owner", msg.ConflictRenew, awaitPing)
	r.wantRuns("w", "1:completed")

	r.restartFlow("w", "again", 0)
	waiting := r.awaitKeys("w", true, "owner")
	if !waiting.isWaiting() {
		t.Fatalf("got %+v, want a wait for the restarted run", waiting.replies)
	}
	r.signalOnce("w", "second")
	want(t, waiting.reply(t), "")

	r.startRemotely("w", "next", msg.ConflictRenew, awaitPing)
	r.wantEnds("w", "owner next", "owner=second")
	r.sameAfterReplay()
}

func TestCancellationByAStartStopsOnlyItsOwnOpenRun(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { return newFlowRig(t, Limits{}) }, func(t *testing.T, r *rig) {
		r.cancelByStart("w", "without a run")
		r.startRemotely("w", "owner", msg.ConflictAttach, awaitPing)
		r.startRemotely("w", "joiner", msg.ConflictAttach, awaitPing)
		r.cancelByStart("w", "joiner")
		r.cancelByStart("w", "stranger")
		r.wantRuns("w", "1:running")

		r.cancelByStart("w", "owner")
		r.wantEnds("w", "owner joiner", "owner=cancelled* joiner=cancelled")

		// The start has ended, although the restarted run is still its own.
		r.restartFlow("w", "mended", 0)
		r.untilAnswered(cancellationBy("w", "owner"), "after the restart")
		r.wantRuns("w", "1:cancelled 2:running")

		r.signalOnce("w", "done")
		r.startRemotely("w", "renewer", msg.ConflictRenew, awaitPing)
		r.untilAnswered(cancellationBy("w", "owner"), "after the renewal")
		r.wantRuns("w", "1:cancelled 2:completed 3:running")
	})
}

func TestCancellationDoesNotPassItsStartInTheInbox(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.submitFlow("w")
	r.holding["said"] = true
	r.request(msg.Request{Target: flowRef("w"), Handler: "said"})
	r.startRemotely("w", "owner", msg.ConflictRenew, awaitPing)
	want(t, r.call(cancellationBy("w", "owner")), msg.CodeUnavailable)

	r.finishHeld("said")
	r.cancelByStart("w", "owner")
	r.wantEnds("w", "owner", "owner=cancelled*")
}

func TestDelayedRemoteStartCanBeCancelledAndAwaited(t *testing.T) {
	r := newFlowRig(t, Limits{})
	start := remoteStart("w", "owner", msg.ConflictAttach, awaitPing)
	start.NotBefore = r.now.Add(time.Hour)
	want(t, r.call(start), "")
	r.wantEnds("w", "owner", "")

	r.cancelByStart("w", "owner")
	r.wantEnds("w", "owner", "owner=cancelled*")
}

func TestRejectedSubmissionOfAnotherApplicationStaysRejected(t *testing.T) {
	r := newFlowRig(t, Limits{WorkflowRetention: time.Hour})
	r.submitFlow("w", action{Do: "call", Name: "secret"})
	start := remoteStart("w", "start", msg.ConflictAttach, awaitPing)
	signal := msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: "ping", Identity: msg.Identity{IdempotencyKey: "signal"}, Remote: true}

	// After the first round the run expires, so that new requests would be accepted.
	for range 2 {
		conflict := r.call(start)
		want(t, conflict, msg.CodeConflict)
		if strings.Contains(conflict.Err.Message, "call") {
			t.Errorf("%q quotes the input of a stranger's run", conflict.Err.Message)
		}
		want(t, r.call(signal), msg.CodeConflict)
		r.advance(2 * time.Hour)
		r.restart(nil)
	}
	r.wantEnds("w", "start", "start=conflict")

	start.Payload = script()
	want(t, r.call(start), msg.CodeUnprocessable)
	r.sameAfterReplay()
}

func TestFullQueueIsTheOutcomeOfARemoteStart(t *testing.T) {
	r := newFullRig(t)
	for range 2 {
		refusal := r.call(remoteStart("d", "now", msg.ConflictAttach, awaitPing))
		want(t, refusal, msg.CodeResourceExhausted)
		wantText(t, "status", "failed", refusal.Status)
		wantText(t, "further codes", "[:unapplied]", refusal.Err.EncodedAlso())
	}

	// The queue refuses delayed starts long after their acknowledgement.
	for _, key := range []string{"owner", "joiner"} {
		start := remoteStart("e", key, msg.ConflictAttach, awaitPing)
		start.NotBefore = r.now.Add(time.Minute)
		want(t, r.call(start), "")
	}
	r.advance(2 * time.Minute)
	r.wantEnds("d", "now", "now=resource_exhausted")
	r.wantEnds("e", "owner joiner", "owner=resource_exhausted joiner=resource_exhausted")
	r.sameAfterReplay()
}

func TestAwaitGetsOneReplyAfterTheRecordOfAnEnd(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.startRemotely("w", "a", msg.ConflictAttach, awaitPing, awaitPing)
	r.startRemotely("w", "b", msg.ConflictAttach, awaitPing, awaitPing)
	p := r.partitions[r.place(flowRef("w"))]
	records := len(r.log)

	waiting := r.awaitKeys("w", true, "a", "b", "a")
	leaving := r.awaitKeys("w", true, "a")
	r.step(p.config.Partition, msg.Command{Kind: msg.CommandLeave, Request: &msg.Request{}, Waiter: leaving})
	wantText(t, "records of the awaits", "0", len(r.log)-records)
	r.signalOnce("w", "one")
	if !waiting.isWaiting() {
		t.Fatalf("got %+v before the end", waiting.replies)
	}

	r.signalOnce("w", "two")
	want(t, waiting.reply(t), "")
	if waiting.indexes[0] != p.index || !leaving.isWaiting() || !p.awaited.IsEmpty() {
		t.Errorf("got a reply at record %d of %d, %+v for the one that has left, and %+v", waiting.indexes[0], p.index, leaving.replies, p.awaited)
	}
}

func TestAwaitLoadsNoOpenRunAndNeverReadsOnTheLoop(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.startRemotely("open", "k", msg.ConflictAttach, awaitPing)
	r.startRemotely("ended", "k", msg.ConflictAttach)
	r.saveAll()
	r.restart(nil)
	before := r.stats()

	r.wantEnds("open", "k", "")
	wantText(t, "loads for a pending start", "1", r.stats().Loads-before.Loads)
	r.wantEnds("ended", "k other", "k=* other=unknown")
	wantText(t, "blocking reads", "0", r.stats().BlockingReads-before.BlockingReads)
}

func TestAwaitStopsAddingEndsAtItsSizeButGivesOne(t *testing.T) {
	for bytes, count := range map[int]int{msg.EndsBytesMax * 2: 1, msg.EndsBytesMax / 2: 2, 10: 3} {
		r := newFlowRig(t, Limits{})
		r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome {
			return &msg.Outcome{Ended: true, Output: body(strings.Repeat("1", bytes))}
		}
		for _, key := range []string{"a", "b", "c"} {
			r.startRemotely("w", key, msg.ConflictAttach)
		}
		reply := r.awaitKeys("w", true, "a", "b", "c").reply(t)
		wantText(t, fmt.Sprint("ends of ", bytes, " bytes"), fmt.Sprint(count), len(reply.TakeEnds()))
	}
}
