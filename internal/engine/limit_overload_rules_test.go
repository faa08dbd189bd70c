package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a key sheds only calls that its own queue would make late.

// newMissedKey returns a key at which a call has expired with a number of others behind it.
func newMissedKey(t *testing.T, behind int) (*rig, *instance) {
	r, _ := newRowsRig(t, Limits{})
	r.holding["a"] = true
	r.unverified = true
	r.request(msg.Request{Target: ref("a"), Handler: "add", Deadline: r.now.Add(time.Second)})
	for range behind {
		r.ask("a", "add")
	}
	expired := &msg.Outcome{Run: r.runs[0].turn.Run, Fault: "withdrawn", Passing: true, Err: msg.Errorf(msg.CodeDeadlineExceeded, "late")}
	r.runs = nil
	r.step(0, msg.Command{Kind: msg.CommandOutcome, Outcome: expired})
	r.drain()
	return r, r.partitions[0].instances.byRef[ref("a")]
}

func (r *rig) finishTurns(count int, each time.Duration) {
	for range count {
		r.now = r.now.Add(each)
		first := r.runs[0]
		r.runs = r.runs[1:]
		r.finish(first)
		r.drain()
	}
}

func (r *rig) isShed(q msg.Request) bool { return r.request(q).String() == "[resource_exhausted]" }

func (r *rig) callWithin(limit time.Duration) msg.Request {
	return msg.Request{Target: ref("a"), Handler: "add", Deadline: r.now.Add(limit)}
}

func TestHotKeyShedsOnlyHastyCallsWhileItIsHot(t *testing.T) {
	r, _ := newMissedKey(t, 3*hotQueue)
	r.finishTurns(hotQueue, 10*time.Millisecond)
	send := r.callWithin(time.Second)
	send.Operation = msg.OperationSubmit
	wantText(t, "a hasty call, a patient one and a send", "true false false", r.isShed(r.callWithin(time.Second)), r.isShed(r.callWithin(time.Minute)), r.isShed(send))
	r.finishTurns(1, time.Second)
	wantText(t, "a patient call after one slow turn", "false", r.isShed(r.callWithin(time.Minute)))
	r.now = r.now.Add(hotFor)
	wantText(t, "long after the last miss", "false", r.isShed(r.callWithin(time.Second)))
}

func TestShortQueueNeitherShedsNorMakesAKeyHot(t *testing.T) {
	r, _ := newMissedKey(t, 2*hotQueue)
	r.finishTurns(hotQueue+2, 100*time.Millisecond)
	wantText(t, "after the queue has shrunk", "false", r.isShed(r.callWithin(time.Second)))

	r, _ = newMissedKey(t, hotQueue/2)
	for range 2 * hotQueue {
		r.ask("a", "add")
	}
	r.finishTurns(hotQueue, 100*time.Millisecond)
	wantText(t, "after a miss in a short queue", "false", r.isShed(r.callWithin(time.Second)))
}

func TestWorkflowIsNoHotKey(t *testing.T) {
	r, i := newMissedKey(t, 3*hotQueue)
	r.finishTurns(hotQueue, 10*time.Millisecond)
	call := r.callWithin(time.Second)
	q := request{p: r.partitions[0], Request: &call}
	wantText(t, "an entity", "true", q.isTooLateFor(i))
	i.kind = q.p.kinds["flow"]
	wantText(t, "a workflow", "false", q.isTooLateFor(i))
}
