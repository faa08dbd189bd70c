package proxy_test

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/frontend"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/nodetest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// compete lets two proxies change one entity, with side effects, for as long as a function runs. Each
// command must see another state. It returns their number.
func compete(t *testing.T, server string, meanwhile func()) int {
	var callers sync.WaitGroup
	var over atomic.Bool
	var proxies [2]*process
	var lengths [2][]int
	for n := range proxies {
		proxies[n] = startProxy(t, server, newFunction(t), proxy.Config{})
		proxies[n].want("", sourced("a"))
	}
	for n, p := range proxies {
		callers.Go(func() {
			for i := 0; i < 10 || !over.Load() && i < 200; i++ {
				state, err := p.call(sourced("a", "emit x", "await "+to(fmt.Sprint("b", i%4), "x")))
				if lengths[n] = append(lengths[n], len(state)); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(time.Duration(i) * time.Millisecond)
			}
		})
	}
	meanwhile()
	over.Store(true)
	callers.Wait()
	all, effects := slices.Sorted(slices.Values(slices.Concat(lengths[:]...))), ""
	for i := range 4 {
		state, _ := proxies[i%2].call(sourced(fmt.Sprint("b", i)))
		effects += state
	}
	if count := len(all); len(effects) != count || len(slices.Compact(all)) != count {
		t.Errorf("got the states %v and %d effects, want %d different states and as many effects", lengths, len(effects), count)
	}
	for _, p := range proxies {
		p.want(effects, sourced("a"))
	}
	return len(effects)
}

func TestTwoProxiesShareEntities(t *testing.T) { compete(t, newRig(t).address, func() {}) }

func TestReadSeesChangeByAnotherProxy(t *testing.T) {
	r := newRig(t)
	first, second := r.join(proxy.Config{}), r.join(proxy.Config{})
	first.want("x", sourced("a", "emit x"))
	second.want("xy", sourced("a", "emit y"))
	first.want("xy", sourced("a"))
	r.join(proxy.Config{App: "other"}).want("", sourced("a"))
}

// cluster is nodes on storage in memory.
type cluster struct {
	store *memory.Cluster
	urls  sync.Map // by host.NodeID
	names atomic.Int32
}

// listing adds the URLs of the nodes to the directory.
type listing struct {
	*memory.Member
	of *cluster
}

func (l listing) Beat(ctx context.Context) (host.Directory, error) {
	d, err := l.Member.Beat(ctx)
	for n := range d.Nodes {
		url, _ := l.of.urls.Load(d.Nodes[n].ID)
		d.Nodes[n].URL = fmt.Sprint(url)
	}
	return d, err
}

// addNode starts a node and waits until it has a log group.
func (c *cluster) addNode(t *testing.T) (n *node.ClusterNode, address string, leave func()) {
	f := frontend.New("", time.Second, 0)
	web := httptest.NewServer(f)
	t.Cleanup(web.Close)
	config := node.ClusterConfig{Config: node.Config{Program: f.Program(), Logger: quiet, Rows: nodetest.Rows(t)}, Observers: []node.Observer{f}}
	config.Rejoin = func(context.Context) (host.Cluster, net.Listener, error) {
		l, id := livetest.Listen(t), host.NodeID{byte(c.names.Add(1))}
		c.urls.Store(id, web.URL)
		return listing{c.store.Join(id, l.Addr().String()), c}, l, nil
	}
	config.Cluster, config.Listener, _ = config.Rejoin(t.Context())
	n, err := node.Join(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	f.Open(n.Door(), quiet)
	leave = sync.OnceFunc(func() {
		f.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_ = n.Close(ctx)
	})
	t.Cleanup(leave)
	livetest.Eventually(t, "the node has a log group", func() bool { return len(n.Groups()) > 0 })
	return n, web.Listener.Addr().String(), leave
}

func TestProxiesFollowTheNodesOfCluster(t *testing.T) {
	t.Parallel()
	c := &cluster{store: memory.NewCluster(memory.ClusterConfig{
		Config: memory.Config{Identity: host.Identity{Partitions: 4, Groups: 4}}, Now: func() msg.Time { return msg.TimeOf(time.Now()) },
	})}
	_, first, leave := c.addNode(t)
	stays, second, _ := c.addNode(t)
	var last *node.ClusterNode
	count := compete(t, first+","+second, func() {
		leave()
		last, _, _ = c.addNode(t)
	})
	for _, n := range []*node.ClusterNode{stays, last} {
		livetest.Eventually(t, "each node shows the events", func() bool {
			r := n.Door().Do(t.Context(), &msg.Request{Operation: msg.OperationInspect,
				Target: cloudstate.EntityRef("cloudstate-eventsourced", proxy.AppDefault, "event-sourced-tck-model", "a")})
			return r.State != nil && strings.Count(string(r.State.Root.Body), `["x"]`) == count
		})
	}
}
