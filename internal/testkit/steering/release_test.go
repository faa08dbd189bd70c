//go:build integration

package steering

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: each request has its usual result beside the last release. Method: that release is built from the history, and
// runs as a server, as a node of a cluster and as a worker.

// release is the program in testdata/release.
type release string

func (r release) start(t *testing.T, arguments ...string) (*child.Server, *child.Log) {
	log := new(child.Log)
	process, err := child.Start(child.Config{Command: append([]string{string(r)}, arguments...), Log: log})
	must(t, err)
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			t.Logf("the log of the release:\n%s", log)
		}
	})
	return process, log
}

// serve starts a server, and returns its address.
func (r release) serve(t *testing.T, flags ...string) string {
	process, _ := r.start(t, append([]string{"serve", "--listen", livetest.FreeAddress(t), "--partitions", "4"}, flags...)...)
	must(t, process.Wait(bounded(t)))
	return process.Address()
}

func TestRequestsWorkBesideTheLastRelease(t *testing.T) {
	if !fulltest.Named("LastRelease") {
		t.Skip("it compiles the last release: -run LastRelease runs it")
	}
	r := release(releasetest.Build(t, "./testdata/release"))
	for name, test := range map[string]func(*testing.T){
		"server": r.testServer, "cluster": r.testCluster, "worker": r.testWorker,
		"place-server": r.testPlaceAtServer, "place-cluster": r.testPlaceInCluster, "place-worker": r.testPlaceBesideWorker,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func wantUsualTranscript(t *testing.T, c *holdfast.ClientContext, name string) {
	t.Helper()
	if got := transcriptOf(c, name); got != wantTranscript {
		t.Errorf("%s: got\n%swant\n%s", name, got, wantTranscript)
	}
}

func (r release) testServer(t *testing.T) {
	address := r.serve(t, "--data", t.TempDir())
	c := holdfast.Dial(address).With(bounded(t))
	wantUsualTranscript(t, c, "old")
	startSchedules(t, c)
	wantCancelOfAcme(t, address, `"matched":1,"done":1`)

	// The server tells a worker of this tree why it cancels an attempt.
	w := newWitness()
	work(t, w.app(), address)
	_, err := hold.Submit(c, "a", holding{Pooled: true})
	must(t, err)
	livetest.Eventually(t, "the attempt has begun", func() bool { return w.of("a") != "" })
	must(t, hold.Terminate(c, "a"))
	livetest.Eventually(t, "the attempt has returned", func() bool { return w.of("a") != "running" })
	if got := w.of("a"); got != "true" {
		t.Errorf("CancelRequested is %s, want true", got)
	}
}

func awaitBothOwners(t *testing.T, db *database.Server) {
	t.Helper()
	livetest.Eventually(t, "each release owns a log group", func() bool {
		owners, err := db.Column(t.Context(), `SELECT DISTINCT owner FROM holdfast.log_group WHERE owner IS NOT NULL`)
		must(t, err)
		return len(owners) == 2
	})
}

func (r release) testCluster(t *testing.T) {
	db := database.ForTest(t)
	old := r.serve(t, "--cluster", db.URL(), "--groups", "2", "--advertise", livetest.FreeAddress(t))
	ours := serve(t, newWitness().app(), server.Config{Cluster: db.URL()})
	awaitBothOwners(t, db)

	wantUsualTranscript(t, ours.Client().With(bounded(t)), "ours")
	wantUsualTranscript(t, holdfast.Dial(old).With(bounded(t)), "old")

	startSchedules(t, ours.Client().With(bounded(t)))
	wantCancelOfAcme(t, ours.Addr(), `"matched":1,"done":1`)
	wantCancelOfAcme(t, old, `"matched":0`)
	for _, address := range []string{old, ours.Addr()} {
		wantListsByStatus(t, holdfast.Dial(address), "sync", "")
	}
}

func (r release) testWorker(t *testing.T) {
	n := serve(t, newWitness().app(), server.Config{})
	c := n.Client().With(bounded(t))
	worker, log := r.start(t, "work", "--pool", pool, "--server", n.Addr())
	_, err := hold.Submit(c, "a", holding{Pooled: true})
	must(t, err)
	livetest.Eventually(t, "the attempt has begun", func() bool { return strings.Contains(log.String(), "the attempt has begun") })

	must(t, hold.Terminate(c, "a"))

	livetest.Eventually(t, "the attempt has ended", func() bool { return strings.Contains(log.String(), "the attempt has ended") })
	if !worker.Running() || strings.Contains(log.String(), "decode") {
		t.Errorf("the worker has not understood the frame:\n%s", log)
	}
}
