package services_test

import (
	"cmp"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a limit is never exceeded and keeps no permit, wherever the server crashes, and each key keeps its order.
// Method: the worlds of TestWorlds run with a limit that lets one of the two lists add at a time.

var limitQueue = msg.ServiceQueue("List", "add")

func TestWorldsWithALimit(t *testing.T) {
	counts := map[string]int{}
	for seed := range uint64(cmp.Or(*seeds, fulltest.Count(6, 100))) {
		if _, wrong := runWorldWith(&limit{}, seed, counts); wrong != "" {
			t.Fatalf("seed %d: %s; go test ./internal/frontend/services -run TestWorldsWithALimit -seeds=%d ends with it", seed, wrong, seed+1)
		}
	}
	t.Log(counts)
	for _, event := range []string{"crash", "pause", "claim"} {
		if counts[event] == 0 {
			t.Errorf("no world had the event %q", event)
		}
	}
}

// limit has the runs that have called the service, and those that have ended or paused. Nil is no limit.
type limit struct{ begun, gone []msg.Ref }

// requests returns those that set the limit.
func (l *limit) requests() []*msg.Request {
	if l == nil {
		return nil
	}
	set := queue.Request{Limits: &answer.QueueLimits{Concurrency: new(1)}}
	return []*msg.Request{invoke.Request(msg.OperationSubmit, msg.Outgoing{Target: queue.Ref(limitQueue), Handler: queue.HandlerLimit, Payload: set.Payload()})}
}

// admits reports whether an attempt may call the service. Otherwise the attempt ends with its claim.
func (l *limit) admits(a *attempt, in *invoke.Input) bool {
	switch {
	case l == nil || in.Handler != "add":
	case len(a.permits) == 0:
		a.end("claim", &msg.TaskOutcome{Output: (&msg.LimitClaim{Queue: limitQueue, Tenant: in.Key, Bounded: in.Bounded}).Output()})
		return false
	case !slices.Contains(l.begun, a.task.Target):
		l.begun = slices.DeleteFunc(append(l.begun, a.task.Target), func(run msg.Ref) bool { return slices.Contains(l.gone, run) })
		check(len(l.begun) <= 1, "%v are open at once", l.begun)
	}
	return true
}

// observe notes the end or the pause in a record.
func (l *limit) observe(r *msg.Record) {
	if w := r.Workflow; l != nil && w != nil && (w.Status.Ended() || w.Paused) {
		l.gone = append(l.gone, r.Instance)
	}
}

func (l *limit) checkEnd(w *world) {
	if l != nil {
		contents, err := queue.Inspect(new(w.state(queue.Ref(limitQueue))))
		check(err == nil && contents.Total.Running+contents.Total.Waiting == 0, "the queue keeps %+v: %v", contents.Total, err)
	}
}
