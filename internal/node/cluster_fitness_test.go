//go:build integration

package node_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a node without its peers or its database gives up its work, and sends its callers away. Method: the last
// node has the highest id, so all of its links pass its listener.

// severable is a listener that can end its connections for good.
type severable struct {
	net.Listener
	mu      sync.Mutex
	conns   []net.Conn
	severed bool
}

func (s *severable) use(c *node.ClusterConfig) { s.Listener, c.Listener = c.Listener, s }

func (s *severable) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, conn)
	if s.severed {
		_ = conn.Close()
	}
	return conn, nil
}

func (s *severable) sever() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.severed = true
	for _, conn := range s.conns {
		_ = conn.Close()
	}
}

// withoutReports hides host.Mediator, so that the node stores no report.
func withoutReports(c *node.ClusterConfig) { c.Cluster = struct{ host.Cluster }{c.Cluster} }

func wantRefusal(t *testing.T, m *clusterMember, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	reply := m.Door().Do(ctx, &msg.Request{Target: msg.Ref{Kind: "cell", Key: "a"}, Handler: "look"})
	if reply.Err == nil || reply.Err.Code != msg.CodeUnavailable || !strings.Contains(reply.Err.Message, text) {
		t.Errorf("got %v, want unavailable with %q", reply.Err, text)
	}
}

func TestNodeWithoutPeersGivesUpItsLogGroups(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r, links := newClusterRig(t), new(severable)
	first := r.join()
	r.join()
	r.waitShares(2, 2)
	last := r.join(links.use)
	r.waitShares(1, 2, 1)
	links.sever()
	for key := range 20 {
		r.do(first, fmt.Sprint(key), order{Write: "x"})
	}
	r.waitShares(2, 2, 0)
	awaitReadiness(t, first.Door(), ready)
	awaitReadiness(t, last.Door(), "is cut off")
	wantRefusal(t, last, "is cut off")
	livetest.Eventually(t, "the status has the reason", func() bool {
		shown := first.Status().Nodes[2]
		return shown.Unfit == "peers" && len(shown.Unreached) == 2
	})
	r.stop(last)
}

func TestDrainAndStopNeedOnlyTheDatabase(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r, links := newClusterRig(t), new(severable)
	first, last := r.join(), r.join(links.use)
	r.waitShares(2, 2)
	links.sever()
	if err := last.Drain(t.Context(), first.Status().Node, true); err != nil {
		t.Fatal(err)
	}
	r.waitShares(0, 4)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := last.HandOver(ctx); err != nil {
		t.Fatal(err)
	}
	r.waitShares(4, 0)
}

func TestWorkGoesToANodeThatCannotGiveUpItsOwn(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r, links := newClusterRig(t), new(severable)
	r.join()
	r.join(links.use, withoutReports)
	r.waitShares(2, 2)
	links.sever()
	r.waitShares(0, 4)
}

func TestNodeStaysReadyWhileAnUnreachableOneKeepsLogGroups(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r, links := newClusterRig(t), new(severable)
	first, last := r.join(withoutReports, impatient), r.join(links.use, withoutReports)
	r.waitShares(2, 2)
	links.sever()
	livetest.Eventually(t, "the cut has lasted for seconds", func() bool { return strings.Contains(r.log.String(), "node cannot be reached") })
	awaitReadiness(t, first.Door(), ready)
	r.crash(last)
}

func TestTimeAtAnUnreachableOwnerDoesNotShortenATakeover(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	const stuckAfter = 2 * time.Second // a log group may be vacant for twice as long
	var barred atomic.Bool
	r, links := newClusterRig(t), new(severable)
	first := r.join(barredBy(&barred), func(c *node.ClusterConfig) { c.StuckAfter = stuckAfter })
	last := r.join(links.use, withoutReports)
	r.waitShares(2, 2)
	barred.Store(true)
	links.sever()
	livetest.Eventually(t, "the cut has lasted for seconds", func() bool { return strings.Contains(r.log.String(), "node cannot be reached") })
	owned := time.Now()
	r.crash(last)
	_ = last.storage.Member.Close() // as another node that buries it
	awaitReadiness(t, first.Door(), "log groups wait")
	if took := time.Since(owned); took < stuckAfter {
		t.Errorf("got an unready node after %v, want at least %v", took, stuckAfter)
	}
	barred.Store(false)
	awaitReadiness(t, first.Door(), ready)
}

func TestNodeThatAloneLacksTheDatabaseSendsItsCallersAway(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r := newClusterRig(t)
	first, last := r.join(), r.join()
	r.waitShares(2, 2)
	last.storage.dead.Store(true)
	livetest.Eventually(t, "the other node has taken over", func() bool { return len(first.Groups()) == clusterGroups })
	wantRefusal(t, last, "has lost its database")
	r.crash(last)
}
