//go:build integration

package node_test

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
)

func TestEveryNodeShowsEarlierRunsAfterTheirGroupHasMoved(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	flows := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) { return "paid", nil }})
	join := func() *clusterMember { return r.join(func(c *node.ClusterConfig) { c.Program = flows }) }
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	do := func(m *clusterMember, q *msg.Request) msg.Reply {
		t.Helper()
		reply := m.Door().Do(ctx, q)
		if reply.Err != nil {
			t.Fatal(reply.Err)
		}
		return reply
	}
	about := func(operation msg.Operation, run msg.Index) *msg.Request {
		return &msg.Request{Operation: operation, Mode: msg.ModeWorkflow, Target: msg.Ref{Kind: "flow", Key: "w"}, Holder: msg.Holder{Run: run}}
	}
	first := join()
	do(first, flow(msg.OperationCall, "w", plan{Activities: []string{"pay"}}))
	before := do(first, about(msg.OperationHistory, 0))
	restart := about(msg.OperationRestart, 0)
	restart.Restart = msg.RestartForce
	do(first, restart)
	r.stop(first)
	nodes := []*clusterMember{join(), join()}
	r.waitShares(2, 2)
	for n, m := range nodes { // one of them asks the other
		got := do(m, about(msg.OperationHistory, before.Workflow.Run))
		entries, want := got.State.Fields.Len(msg.JournalField), before.State.Fields.Len(msg.JournalField)
		if got.Workflow.Run != before.Workflow.Run || entries != want || len(got.Workflows) != 2 || got.Workflows[1].LineageOrZero().Earlier != 1 {
			t.Errorf("node %d: got %+v with %d entries and %d runs, want the first of 2 runs with %d entries", n, got.Workflow, entries, len(got.Workflows), want)
		}
	}
}
