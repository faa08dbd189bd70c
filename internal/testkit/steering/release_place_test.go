//go:build integration

package steering

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an attempt that names a place runs only there, beside each process of the last release. Method: as in release_test.go.

const place = pool + "/a"

func awaitWaitForPlace(t *testing.T, c *holdfast.ClientContext, id string) {
	t.Helper()
	livetest.Eventually(t, id+" waits for its place", func() bool {
		s, err := visit.Status(c, id)
		return err == nil && len(s.Pending) == 1 && s.Pending[0].State == "no_worker" && s.Pending[0].Reason == place
	})
}

func wantVisit(t *testing.T, c *holdfast.ClientContext, id, want string) {
	t.Helper()
	if got, err := visit.Result(c, id); got != want {
		t.Errorf("%s: got %q and %v, want %q", id, got, err, want)
	}
}

func submitVisit(t *testing.T, c *holdfast.ClientContext, id, name string) {
	t.Helper()
	_, err := visit.Submit(c, id, name)
	must(t, err)
}

func (r release) testPlaceAtServer(t *testing.T) {
	address := r.serve(t, "--data", t.TempDir())
	c := holdfast.Dial(address).With(bounded(t))
	submitVisit(t, c, "placed", place)
	awaitWaitForPlace(t, c, "placed")

	workIn(t, newWitness().app(), place, address)
	wantVisit(t, c, "placed", place)
}

func (r release) testPlaceBesideWorker(t *testing.T) {
	n := serve(t, newWitness().app(), server.Config{})
	c := n.Client().With(bounded(t))
	submitVisit(t, c, "placed", place)
	awaitWaitForPlace(t, c, "placed")

	// A worker without the place passes the older attempt by.
	r.start(t, "work", "--pool", pool, "--server", n.Addr())
	submitVisit(t, c, "anywhere", pool)
	wantVisit(t, c, "anywhere", "the release")
	awaitWaitForPlace(t, c, "placed")

	r.start(t, "work", "--pool", place, "--server", n.Addr())
	wantVisit(t, c, "placed", "the release")
}

func (r release) testPlaceInCluster(t *testing.T) {
	const runs = 8
	db := database.ForTest(t)
	r.serve(t, "--cluster", db.URL(), "--groups", "2", "--advertise", livetest.FreeAddress(t))
	ours := serve(t, newWitness().app(), server.Config{Cluster: db.URL()})
	awaitBothOwners(t, db)
	c := ours.Client().With(bounded(t))
	work(t, newWitness().app(), ours.Addr())

	// The runs of each release wait for their place, although the pool has a worker.
	for n := range runs {
		submitVisit(t, c, fmt.Sprint(n), place)
		awaitWaitForPlace(t, c, fmt.Sprint(n))
	}

	workIn(t, newWitness().app(), place, ours.Addr())
	for n := range runs {
		wantVisit(t, c, fmt.Sprint(n), place)
	}
}
