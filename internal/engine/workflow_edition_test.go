package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a run that begins after a deployment waits in the queue of the new code, also after a pause or a crash. Method: the
// queue, which has one permit and room for three tickets, is added while four runs wait.
func TestRunsTakeTheQueueThatTheyFindWhenTheyBegin(t *testing.T) {
	ids := []string{"a", "b", "c", "d"}
	start := func(r *rig, id string, at msg.Time) {
		want(r.t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: msg.HandlerRun, Payload: script(awaitPing), NotBefore: at}), "")
	}
	deployed := func(t *testing.T) *rig {
		t.Helper()
		r := newQueueRig(t, false)
		r.submitFlow("begun", awaitPing)
		r.holding["a"] = true // the process ends in its first turn
		start(r, "a", 0)
		start(r, "b", r.now.Add(time.Second))
		r.operate(msg.OperationPause, "b")
		start(r, "c", r.now.Add(time.Hour))
		start(r, "d", r.now.Add(2*time.Hour))
		r.advance(time.Minute)
		clear(r.holding)
		r.config.Kinds[1].Queue = "q"
		r.restart(nil)
		return r
	}
	crashAfterEachRecord(t, deployed, func(t *testing.T, r *rig) {
		t.Helper()
		r.untilAnswered(msg.Request{Operation: msg.OperationResume, Target: flowRef("b")}, "resume")
		r.advance(3 * time.Hour)
		for n, id := range ids {
			r.wantTickets(ids[n:]...)
			for _, later := range ids[n+1:] {
				if r.instance(flowRef(later)).entries() > 0 {
					t.Fatalf("%s has begun while %s has the permit", later, id)
				}
			}
			r.signalOnce(id, id)
			r.advance(time.Minute)
			r.wantCompleted(id, id)
		}
	})
}
