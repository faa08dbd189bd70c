package engine

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: ended runs leave memory when the node holds too many, and every answer stays the same.
// Method: a store without room in memory. The other tests of the engine use the same store.

func archiveOf(r *rig) *archive.Memory { return r.config.Archive.(*archive.Memory) }

func TestArchivedRunsAnswerAsBefore(t *testing.T) {
	r := newFlowRig(t, Limits{WorkflowRetention: time.Hour}).withCheckpoints()
	const runs = 60
	for n := range runs {
		r.startFlow(fmt.Sprintf("w%02d", n), action{Do: "call", Name: "x"})
	}
	r.startFlow("waits", action{Do: "await"})
	if got := archiveOf(r).Len(); got < runs-4 {
		t.Fatalf("got %d archived runs, want nearly all of %d", got, runs)
	}
	wantOutput(t, r.startFlow("w07", action{Do: "call", Name: "x"}).reply(t), "8") // the same run
	if w := r.describe("w07"); w.Status != msg.WorkflowCompleted {
		t.Fatalf("got %s, want completed", w.Status)
	}
	want(t, r.startFlow("w08", action{Do: "fail"}).reply(t), msg.CodeConflict)
	want(t, r.operate(msg.OperationRestart, "w09"), "")
	r.sameAfterReplay()
	r.restart(nil)
	r.sameAfterReplay()
	r.advance(2 * time.Hour)
	for _, p := range r.partitions {
		p.instances.order.Scan(func(i *instance) bool {
			if w := i.workflow(); w != nil && w.Status.Ended() {
				t.Errorf("%s is in memory after its retention", i.ref)
			}
			return true
		})
		if p.archive.Len() > 0 {
			t.Errorf("got %d archived runs after their retention, want none", p.archive.Len())
		}
	}
	if got := archiveOf(r).Len(); got > 0 {
		t.Errorf("got %d runs in the store after their retention, want none", got)
	}
}

// TestListsShowArchivedRuns compares pages of several lengths with the whole list.
func TestListsShowArchivedRuns(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add"), flow).withCheckpoints()
	r.program["add"], r.program[msg.HandlerRun] = add, interpret
	var all, running []string
	for n := range 40 {
		id := fmt.Sprintf("w%02d", n)
		if all = append(all, id); n%3 == 0 {
			r.startFlow(id, action{Do: "await"})
			running = append(running, id)
		} else {
			r.startFlow(id, action{Do: "call", Name: "x"})
		}
	}
	for status, want := range map[msg.WorkflowStatus][]string{msg.WorkflowNone: all, msg.WorkflowRunning: running} {
		for limit := 1; limit < 45; limit += 7 {
			var got []string
			for after := ""; ; {
				page := r.call(msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: "flow"}, Status: status, After: after, Limit: limit})
				if len(page.Workflows) != len(page.Keys) || len(page.Keys) > limit {
					t.Fatalf("limit %d: got %d keys and %d workflows, want the same number of both", limit, len(page.Keys), len(page.Workflows))
				}
				if got = append(got, page.Keys...); page.More == "" {
					break
				}
				after = page.More
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("status %v in pages of %d: got %v, want %v", status, limit, got, want)
			}
		}
	}
}

func TestRunsStayInMemoryIfTheArchiveHasNoRoom(t *testing.T) {
	r := newFlowRig(t, Limits{}).withCheckpoints()
	archiveOf(r).Refuse = true
	for n := range 20 {
		r.startFlow(fmt.Sprint("w", n), action{Do: "call", Name: "x"})
	}
	if got := archiveOf(r).Len(); got > 0 {
		t.Fatalf("got %d archived runs, want none", got)
	}
	archiveOf(r).Refuse = false
	for n := range 20 {
		r.startFlow(fmt.Sprint("v", n), action{Do: "call", Name: "x"})
	}
	if got := archiveOf(r).Len(); got < 20 {
		t.Fatalf("got %d archived runs after there was room, want most of 40", got)
	}
	r.sameAfterReplay()
}

// The store keeps nothing, so the heap grows only by the entries.
func TestEntryOfAnArchivedRunNeedsAtMost300Bytes(t *testing.T) {
	const bytesMax = 300
	runs := uint64(fulltest.Count(25_000, 100_000))
	table := archive.New(&nowhere{})
	before := heapBytes()
	for n := range runs {
		r := archive.Run{Ref: msg.Ref{Kind: "transfer", Key: fmt.Sprintf("order-%014d", n*7919%runs)}, Due: msg.Time(n)}
		if !table.Put(r, nil) {
			t.Fatal("the run was refused")
		}
	}
	if got := (heapBytes() - before) / runs; got > bytesMax {
		t.Errorf("an archived run needs %d bytes, want at most %d", got, bytesMax)
	} else {
		t.Logf("an archived run needs %d bytes", got)
	}
	runtime.KeepAlive(table)
}

// nowhere is a store that keeps nothing.
type nowhere struct{ archive.Memory }

func (*nowhere) Write([]byte) (uint64, bool) { return 1, true }

// A checkpoint is taken while one of the messages is consumed.
func TestLargeDelayedMessagesWaitInTheArchive(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("note")).withCheckpoints()
	r.program["note"] = func(t *msg.Turn) *msg.Outcome {
		return become(string(t.State.Root.Body) + string(t.Message.Payload.Body[:1]))
	}
	large := func(first string) msg.Payload { return body(first + strings.Repeat("x", bodyBytesMin)) }
	for n, first := range []string{"a", "b", "c"} {
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("k"), Handler: "note", Payload: large(first),
			NotBefore: r.now + msg.Time(n+1)*msg.Time(time.Hour)}), "")
	}
	p := r.partitions[0]
	if got := archiveOf(r).Len(); got != 3 || p.inboxes.bytes < 3*bodyBytesMin {
		t.Fatalf("got %d archived bodies and %d bytes in inboxes, want 3 with all their bytes", got, p.inboxes.bytes)
	}
	r.sameAfterReplay()
	p.BeginCheckpoint()
	var slice []byte
	for p.checkpoint.partial == nil { // until the instance is written, without its inbox
		slice, _ = p.Slice(slice, 1)
	}
	r.advance(time.Hour + time.Minute)
	if slice, _ = p.Slice(slice, 1<<20); strings.Count(string(slice), strings.Repeat("x", bodyBytesMin)) != 3 {
		t.Error("the checkpoint lacks a body that was consumed while it was taken")
	}
	r.restart(nil)
	r.advance(2 * time.Hour)
	r.wantRoot("k", "abc")
	if p = r.partitions[0]; p.inboxes.bytes != 0 {
		t.Errorf("got %d bytes in inboxes after the last message, want none", p.inboxes.bytes)
	}
	r.sameAfterReplay()
}

// answerShare is the share of each partition in the answers of a node: see package answers.
const answerShare = 1 << 20

// The node of the test may hold no answers.
func TestAnswersShrinkToAShareWhileTheNodeHoldsTooMany(t *testing.T) {
	r := newRig(t, 1, Limits{ForgetEarly: true, RetentionMin: time.Minute}, thing("say")).withCheckpoints()
	r.program["say"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Output: body(strings.Repeat("x", 8<<10))} }
	say := func(n int) {
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "say", Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}}), "")
	}
	for n := range 2 * answerShare / (8 << 10) {
		say(n)
	}
	if got := r.partitions[0].Stats().AnswerBytes; got < 2*answerShare {
		t.Fatalf("got %d bytes of answers before RetentionMin, want all", got)
	}
	r.advance(2 * time.Minute)
	for n := range 40 {
		say(1e6 + n)
	}
	if got := r.partitions[0].Stats().AnswerBytes; got > answerShare+40*(9<<10) {
		t.Errorf("got %d bytes of answers, want about the share of %d", got, answerShare)
	}
	r.sameAfterReplay()
}
