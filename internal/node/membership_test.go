//go:build integration

package node_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
)

func TestDeadNodeJoinsAgainAndKeepsItsRequests(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	attempts := 0
	m := r.join(func(c *node.ClusterConfig) {
		c.Rejoin = func(context.Context) (host.Cluster, net.Listener, error) {
			if attempts++; attempts == 1 {
				return nil, nil, errCrashed
			}
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return nil, nil, err
			}
			return r.store.Join(host.NodeID{99}, l.Addr().String()), l, nil
		}
	})
	r.do(m, "a", order{Write: "x"})
	_ = m.storage.Member.Close() // as another node that buries it
	r.do(m, "a", order{Write: "y"})
	r.check(map[string]int{"a": 2})
	r.join()
	r.waitShares(2, 2)
}

func TestConfirmedRepliesNeedABeat(t *testing.T) {
	r := newClusterRig(t)
	m := r.join(func(c *node.ClusterConfig) { c.ConfirmReplies = true })
	r.do(m, "a", order{Write: "x"})
	m.storage.dead.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond) // within the lease
	defer cancel()
	if reply := m.Door().Do(ctx, &msg.Request{Target: msg.Ref{Kind: "cell", Key: "a"}, Handler: "look"}); reply.Err == nil {
		t.Error("a read was answered without the storage")
	}
	m.storage.dead.Store(false)
	r.check(map[string]int{"a": 1})
}

func TestCountersStayWhenLogGroupsLeave(t *testing.T) {
	r := newClusterRig(t)
	m := r.join()
	r.do(m, "a", order{Write: "x"})
	other := r.join()
	if err := other.Drain(t.Context(), m.Status().Node, true); err != nil {
		t.Fatal(err)
	}
	r.waitShares(0, clusterGroups)
	s := m.Stats(t.Context())
	if turns := s.Totals().Partitions.Turns; turns != 1 || s.Partitions.Entities != 0 {
		t.Errorf("got %d turns and %d entities, want 1 and 0", turns, s.Partitions.Entities)
	}
}

func TestNodeForwardsRequestsAfterItsHandOver(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	m := r.join()
	r.join()
	if err := m.HandOver(t.Context()); err != nil || len(m.Groups()) > 0 {
		t.Fatalf("got error %v and log groups %v, want none", err, m.Groups())
	}
	r.do(m, "a", order{Write: "x"})
	r.check(map[string]int{"a": 1})
}

func TestNodeThatDiesAfterItsHandOverFailsItsRequests(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	m := r.join()
	if err := m.HandOver(t.Context()); err != nil { // it is alone, and keeps its log groups
		t.Fatal(err)
	}
	_ = m.storage.Member.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	reply := m.Door().Do(ctx, &msg.Request{Target: msg.Ref{Kind: "cell", Key: "a"}, Handler: "do", Payload: payload(order{Write: "x"})})
	if reply.Err == nil || reply.Err.Code != msg.CodeUnavailable || ctx.Err() != nil {
		t.Errorf("got %v, want unavailable without a wait for the caller's limit", reply.Err)
	}
}
