//go:build integration

package consoletest

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/nodetest"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the scenes of truth.test.js.

var (
	tallies = holdfast.NewLoop[int]("tally")
	notch   = holdfast.NewSignal[int](tallies, "notch")
)

// withPassesAndPlaces adds a loop that sums its signals, and a workflow that needs a place.
func withPassesAndPlaces(c *server.Config) {
	c.App = holdfast.NewApp("shop", c.App, pooled(),
		tallies.Handle(func(ctx *holdfast.WorkflowContext, sum *int) (bool, error) {
			n, err := notch.Receive(ctx).Await(ctx)
			*sum += n
			return false, err
		}),
		reprint.Handle(func(ctx *holdfast.WorkflowContext, place string) (int, error) {
			return render.Call(ctx, 1, holdfast.Pool(place))
		}))
}

// Idle has loops, places, queues, sources and views, and nothing to do.
func (scenes) Idle(t *testing.T) scene {
	s := serve(t, withPassesAndPlaces, withQueues(t), withViews)
	return scene{"server": s.url, "start a worker in the west": func() { s.work("renderers/west") }}
}

// Connected has a source and a sink.
func (scenes) Connected(t *testing.T) scene {
	return scene{"server": serve(t, withBroker).connected().url}
}

// Held is a restored copy in which the activity of document/d has never begun.
func (scenes) Held(t *testing.T) scene {
	dir := t.TempDir()
	inDir := func(c *server.Config) { c.DataDir = dir }
	t.Run("the original", func(t *testing.T) {
		s := serve(t, withPools, inDir)
		must(document.Submit(s.client, "d", 1))
		s.until("/v1/workflows/document/d", `"state":"no_worker"`)
	})
	must(0, backup.WriteMark(dir, msg.TimeOf(time.Now()), true))
	return scene{"server": serve(t, withPools, inDir).url}
}

// Replicas has three, of which the script sees the first.
func (scenes) Replicas(t *testing.T) scene {
	listeners := []net.Listener{livetest.Listen(t), livetest.Listen(t), livetest.Listen(t)}
	var peers, dirs []string
	for _, l := range listeners {
		peers, dirs = append(peers, l.Addr().String()), append(dirs, t.TempDir())
	}

	var mutex sync.Mutex
	running := make([]*livetest.Running, len(peers))
	start := func(n int, l net.Listener) *server.Server {
		mutex.Lock()
		defer mutex.Unlock()
		replica := must(server.New(server.Config{App: app(), DataDir: dirs[n], Partitions: 2, Listen: "127.0.0.1:0",
			Logger: slog.New(slog.DiscardHandler), Replicas: strings.Join(peers, ","), Advertise: peers[n], Heartbeat: 500 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }}))
		running[n] = livetest.Start(replica)
		return replica
	}
	stop := func(n int) {
		mutex.Lock()
		defer mutex.Unlock()
		running[n].Cancel()
		running[n].Wait() // without a majority, it ends with an error
	}

	first := start(0, listeners[0])
	start(1, listeners[1])
	start(2, listeners[2])
	for n := range running {
		t.Cleanup(func() { stop(n) })
		must(0, running[n].AwaitReady())
	}
	return scene{"server": "http://" + first.Addr(), "stop the second": func() { stop(1) }, "stop the third": func() { stop(2) },
		"start the second": func() { start(1, must(net.Listen("tcp", peers[1]))) }}
}

// shownCluster is a cluster whose status a test sets.
type shownCluster struct {
	httpapi.Cluster
	status atomic.Pointer[answer.Cluster]
}

func (c *shownCluster) Status() answer.Cluster { return *c.status.Load() }

// LosingANode is a cluster whose status goes through the stages of the death of its second node.
func (scenes) LosingANode(t *testing.T) scene {
	h := must(memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}).Open())
	n := must(node.Start(context.Background(), node.Config{Host: h, Program: app().Program(), Rows: nodetest.Rows(t)}))
	t.Cleanup(func() { must(0, n.Close(context.Background())) })

	cluster := new(shownCluster)
	stage := func(crashes int, others ...answer.ClusterNode) func() {
		return func() {
			cluster.status.Store(&answer.Cluster{Partitions: 2, Nodes: append(others, answer.ClusterNode{ID: "n1", State: answer.StateServing}),
				Groups: []answer.ClusterGroup{{State: answer.StateServing}, {Group: 1, State: answer.StateServing, Crashes: crashes}}})
		}
	}
	stage(0, answer.ClusterNode{ID: "n2", State: answer.StateServing})()

	api := httpapi.New(httpapi.Config{Door: n.Door(), Cluster: func() (httpapi.Cluster, *msg.Error) { return cluster, nil }})
	routes := http.NewServeMux()
	routes.Handle("/v1/", api)
	routes.Handle("/ui/", console.New(console.Config{API: api, Stopping: t.Context().Done()}))
	pages := httptest.NewServer(routes)
	t.Cleanup(pages.Close)
	return scene{"server": pages.URL, "lose it": stage(0, answer.ClusterNode{ID: "n2", State: answer.StateUnreachable}), "take over": stage(1)}
}
