//go:build integration

package node_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a move stores the outcome of a short attempt, and the last heartbeat of a long one. Method: the short attempt
// returns only when the move has cancelled the long one.
func TestMoveLetsAnAttemptFinishAndALongOneResume(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	moving := make(chan struct{})
	var last int
	flows := newFlows(map[string]attemptFunc{
		"follow": func(ctx context.Context, run *msg.TaskRun, beat func(string)) (string, error) {
			if detail := run.Task.Detail.Body; len(detail) > 0 {
				return string(detail), nil
			}
			defer close(moving)
			program.NoteResumes(ctx, true)
			for retry.Sleep(ctx, time.Millisecond) {
				last++
				beat(strconv.Itoa(last))
			}
			return "a part", nil
		},
		"pay": func(ctx context.Context, _ *msg.TaskRun, _ func(string)) (string, error) {
			<-moving
			return "paid", ctx.Err()
		},
	})
	join := func() *clusterMember { return r.join(func(c *node.ClusterConfig) { c.Program = flows }) }
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	both := plan{Activities: []string{"follow", "pay"}}
	first := join()
	if reply := first.Door().Do(ctx, flow(msg.OperationSubmit, "w", both)); reply.Err != nil {
		t.Fatal(reply.Err)
	}
	livetest.Eventually(t, "both attempts", func() bool { return len(flows.tried("follow"))+len(flows.tried("pay")) == 2 })
	second := join()
	r.stop(first)
	reply := second.Door().Do(ctx, flow(msg.OperationCall, "w", both))
	<-moving
	if got, want := string(reply.Payload.Body), fmt.Sprintf(`["%d","paid"]`, last); got != want {
		t.Errorf("got %s and the error %v, want %s", got, reply.Err, want)
	}
	if got := len(flows.tried("pay")); got != 1 {
		t.Errorf("got %d payments, want 1", got)
	}
}

func TestNodeHoldsAllLogGroupsOnlyAfterOneHasMoved(t *testing.T) {
	t.Parallel()
	n := newClusterRig(t).join()
	livetest.Eventually(t, "all log groups", func() bool { return len(n.Groups()) == clusterGroups })
	if got := n.HoldAllAttempts(false); got != 0 {
		t.Errorf("got %d held log groups without a move, want none", got)
	}
	if got := n.HoldAllAttempts(true); got != clusterGroups {
		t.Errorf("got %d held log groups after a move, want %d", got, clusterGroups)
	}
}

func TestNextStartReplaysOnlyTheWritesAfterPublishLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startHindered(t)
		defer time.Sleep(time.Second) // for the last look of the budget
		for range 10 {
			r.must(r.do("b", order{Write: "early"}))
		}
		if !r.Work().PublishLast(t.Context()) {
			t.Error("the rows were not published")
		}
		r.must(r.do("b", order{Write: "late"}))
		r.stop()
		defer r.start().stop()
		if records, words := r.Recovery().Records, len(r.look("b")); records != 1 || words != 11 {
			t.Errorf("got %d replayed records and %d words, want 1 and 11", records, words)
		}
	})
}
