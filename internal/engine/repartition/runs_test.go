package repartition

import (
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: earlier runs, scheduled runs and tail calls continue in other partitions. Method: requests
// before and after the entities are placed anew.

// historyOf returns the header and the journal of a run, and the headers of all runs of its id.
func (r *rig) historyOf(ref msg.Ref, run msg.Index) []any {
	r.Helper()
	got := r.request(msg.Request{Operation: msg.OperationHistory, Target: ref, Holder: msg.Holder{Run: run}}).reply
	if got.Err != nil || !got.Found {
		r.Fatalf("run %d of %s: got %+v", run, ref, got)
	}
	var journal []string
	got.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		journal = append(journal, string(item))
		return true
	})
	for _, w := range append(got.Workflows, got.Workflow) {
		journal = append(journal, string(msg.AppendWorkflow(nil, w)))
	}
	return []any{len(got.Workflows), journal}
}

func (r *rig) header(ref msg.Ref) *msg.Workflow {
	return r.request(msg.Request{Operation: msg.OperationDescribe, Target: ref}).reply.Workflow
}

func TestEarlierRunsFollowTheirWorkflow(t *testing.T) {
	r, ref := newRig(t, 1, 4), flow("ab")
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: msg.HandlerRun})
	r.work(200)
	first := r.header(ref).Run
	for n, partitions := range []int{7, 2, 2} {
		restart := msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: ref}
		restart.Marks.SetCaller("ann")
		r.request(restart)
		r.work(200)
		want := r.historyOf(ref, first)
		r.move(partitions)
		if got := r.historyOf(ref, first); !reflect.DeepEqual(got, want) || got[0] != n+2 {
			t.Fatalf("in %d partitions: got %q, want %q with %d runs", partitions, got, want, n+2)
		}
	}
}

func TestCancellationAndResultFollowATailCall(t *testing.T) {
	for seed := range uint64(20) {
		r, ref := newRig(t, seed, 4), flow(">>ab?")
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: msg.HandlerRun})
		r.work(int(seed))
		r.move(7)
		r.work(200)
		r.request(msg.Request{Operation: msg.OperationCancel, Target: ref})
		r.work(int(seed) / 2)
		r.move(3)
		r.work(200)
		if got := r.header(ref); got.Status != msg.WorkflowCancelled {
			t.Fatalf("seed %d: got %+v, want a cancelled run", seed, got)
		}
	}
}

func TestDelayedStartsOfOneIDKeepTheirTimes(t *testing.T) {
	r, ref := newRig(t, 1, 4), flow("ab?")
	start := func(input string, after time.Duration) {
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: msg.HandlerRun, Payload: body(input),
			OnConflict: msg.ConflictReplace, NotBefore: r.now.Add(after)})
	}
	start("0", 0)
	r.work(100)
	start("1", time.Hour)
	start("2", 2*time.Hour)
	due := r.now.Add(time.Hour)
	r.request(msg.Request{Operation: msg.OperationTerminate, Target: ref})
	r.request(msg.Request{Operation: msg.OperationResume, Target: ref}) // it finds the earlier start
	for _, partitions := range []int{7, 3} {
		r.move(partitions)
		if r.work(10); r.header(ref).Due != due {
			t.Fatalf("in %d partitions: got %+v, want a run that is due at %d", partitions, r.header(ref), due)
		}
	}
	for n := range uint32(2) {
		r.now = r.now.Add(time.Hour)
		r.work(100)
		if got := r.header(ref); got.Due != 0 || got.LineageOrZero().Earlier != n+1 {
			t.Fatalf("got %+v, want that run %d has begun", got, n+2)
		}
	}
}
