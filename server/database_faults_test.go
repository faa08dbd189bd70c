//go:build integration

package server

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the row of PostgreSQL in the table of counterparts. Method: nodes reach a real database through the faulty
// proxy, while counters are raised. At the end a new node, which has only the database, reads each counter.

func TestPostgreSQLThatHalfFails(t *testing.T) {
	fulltest.Slow(t, "starts real databases, and waits for timeouts")
	t.Parallel()
	faulttest.RunRow(t, "postgresql", faulttest.Scenarios{
		faulttest.WhenClosed:      databaseCloses,
		faulttest.WhenSilent:      databaseGoesSilent,
		faulttest.WhenTrickling:   databaseTrickles,
		faulttest.WhenForeignPage: databaseIsAWebServer,
		faulttest.WhenOneClient:   databaseFailsOneNode,
		faulttest.WhenOneObject:   databaseFailsOneLogGroup,
	})
}

// faultKeys is so large that each log group has some.
const faultKeys = 12

type databaseRig struct {
	t     *testing.T
	db    *database.Server
	proxy *faulttest.Proxy
	nodes []*runningServer
	log   livetest.Buffer

	mu     sync.Mutex
	counts map[string]int64 // by key
}

func newDatabaseRig(t *testing.T, names ...string) *databaseRig {
	t.Parallel()
	r := &databaseRig{t: t, db: database.ForTest(t), counts: map[string]int64{}}
	r.proxy = faulttest.New(t, faulttest.Config{Target: hostOf(t, r.db)})
	for _, name := range names {
		address := "postgres://holdfast@" + r.proxy.AddressFor(t, name) + "/postgres?sslmode=disable"
		logger := slog.New(slog.NewTextHandler(&r.log, nil)).With("name", name)
		r.nodes = append(r.nodes, startNodeOf(t, Config{Cluster: address, Partitions: 4, Groups: 2, Logger: logger}))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(r.log.String())
		}
	})
	r.awaitShares()
	r.raiseAll(r.nodes[0])
	return r
}

// awaitShares waits until all nodes are ready members with equal shares.
func (r *databaseRig) awaitShares() {
	r.t.Helper()
	for _, n := range r.nodes {
		livetest.Eventually(r.t, "the node has its share", func() bool {
			status := n.clusterStatus()
			for _, member := range status.Nodes {
				if member.ID == status.Node && member.State == answer.StateServing && member.Groups == len(status.Groups)/len(r.nodes) {
					return n.gate.Ready() == nil
				}
			}
			return false
		})
	}
}

// raise adds 1 to a counter. It repeats the request with its idempotency key, as clients do.
func (r *databaseRig) raise(n *runningServer, key string) {
	r.mu.Lock()
	r.counts[key]++
	want := r.counts[key]
	r.mu.Unlock()
	var got int64
	var err error
	livetest.Wait(func() bool {
		got, err = add.Call(n.Client().With(r.t.Context()), key, 1, holdfast.IdempotencyKey(fmt.Sprint(key, "-", want)))
		return err == nil
	})
	if got != want || err != nil {
		r.t.Errorf("counter %s: got %d and %v, want %d", key, got, err, want)
	}
}

func (r *databaseRig) raiseAll(n *runningServer) {
	var all sync.WaitGroup
	for key := range faultKeys {
		all.Go(func() { r.raise(n, fmt.Sprint("counter", key)) })
	}
	all.Wait()
}

// raiseDuring raises all counters while a fault lasts, and ends that when a condition holds.
func (r *databaseRig) raiseDuring(fault *faulttest.Injection, what string, holds func() bool) {
	var raising sync.WaitGroup
	raising.Go(func() { r.raiseAll(r.nodes[0]) })
	defer raising.Wait()
	defer fault.End()
	livetest.Eventually(r.t, what, holds)
}

// finish checks that the nodes have recovered, and that the database has each request once.
func (r *databaseRig) finish() {
	r.t.Helper()
	r.awaitShares()
	for _, n := range r.nodes {
		r.raiseAll(n)
		if loss := n.clusterStatus().LostCommits; loss != nil {
			r.t.Errorf("got the loss %+v, want none", loss)
		}
	}
	endAll(r.t, r.nodes...)
	last := startNodeOf(r.t, Config{Cluster: r.db.URL()})
	for key, want := range r.counts {
		if got, err := get.Call(last.Client().With(r.t.Context()), key, holdfast.None); got != want || err != nil {
			r.t.Errorf("stored counter %s: got %d and %v, want %d", key, got, err, want)
		}
	}
	endAll(r.t, last)
}

func databaseCloses(t *testing.T) {
	r := newDatabaseRig(t, "a", "b")
	for _, fault := range []faulttest.Fault{faulttest.CutBefore, faulttest.CutAfter, faulttest.CutAnswer} {
		cut := r.proxy.Inject(faulttest.Rule{Fault: fault, Contains: "marked", Times: 2}) // the frame, and its first repeat
		r.raise(r.nodes[0], "marked")
		if cut.End(); cut.Hits() == 0 {
			t.Errorf("%s: the proxy has seen no frame", fault)
		}
		cut = r.proxy.Inject(faulttest.Rule{Fault: fault, Times: 20}) // also beats and logins
		r.raiseDuring(cut, "all cuts", func() bool { return cut.Hits() == 20 })
		r.proxy.Break(faulttest.CutAfter, "")
		r.raiseAll(r.nodes[1])
	}
	r.finish()
}

func databaseGoesSilent(t *testing.T) {
	r := newDatabaseRig(t, "a", "b")
	lost := r.proxy.Inject(faulttest.Rule{Fault: faulttest.SilentAfter, Contains: "marked", Times: 1})
	r.raise(r.nodes[0], "marked")
	if lost.Hits() != 1 {
		t.Error("the proxy has seen no frame")
	}
	r.proxy.Break(faulttest.Silent, "")
	r.raiseAll(r.nodes[0])
	r.finish()
}

func (r *databaseRig) hasLogged(text string) bool { return strings.Contains(r.log.String(), text) }

func databaseTrickles(t *testing.T) {
	r := newDatabaseRig(t, "a")
	slow := r.proxy.Inject(faulttest.Rule{Fault: faulttest.Trickle, Pause: time.Second})
	r.raiseDuring(slow, "the node gives up an answer", func() bool {
		return r.hasLogged("has not answered") && r.nodes[0].gate.Ready() != nil
	})
	r.finish()
}

func databaseIsAWebServer(t *testing.T) {
	r := newDatabaseRig(t, "a")
	page := r.proxy.Inject(faulttest.Rule{Fault: faulttest.ForeignPage})
	r.raiseDuring(page, "the node refuses the page", func() bool {
		return r.hasLogged("invalid body length") && r.nodes[0].gate.Ready() != nil
	})
	r.finish()
}

func databaseFailsOneNode(t *testing.T) {
	r := newDatabaseRig(t, "a", "b")
	silence := r.proxy.Inject(faulttest.Rule{Fault: faulttest.Silent, Client: "b"})
	r.raiseAll(r.nodes[0])
	livetest.Eventually(t, "only the other node is ready", func() bool { return r.nodes[0].gate.Ready() == nil && r.nodes[1].gate.Ready() != nil })
	livetest.Eventually(t, "the status shows one node with both log groups", func() bool {
		nodes := r.nodes[0].clusterStatus().Nodes
		return len(nodes) == 1 && nodes[0].Groups == 2
	})
	silence.End()
	r.finish()
}

func databaseFailsOneLogGroup(t *testing.T) {
	r := newDatabaseRig(t, "a")
	filter := r.proxy.Inject(faulttest.Rule{Fault: faulttest.CutBefore, Contains: "marked"})
	var waiting sync.WaitGroup
	waiting.Go(func() { r.raise(r.nodes[0], "marked") })
	livetest.Eventually(t, "the frame is repeated", func() bool { return filter.Hits() > 2 })
	var served atomic.Int32
	for key := range faultKeys {
		waiting.Go(func() {
			r.raise(r.nodes[0], fmt.Sprint("counter", key))
			served.Add(1)
		})
	}
	if !livetest.Wait(func() bool { return served.Load() > 0 }) {
		t.Error("the other log group waits, too")
	}
	filter.End()
	waiting.Wait()
	r.finish()
}
