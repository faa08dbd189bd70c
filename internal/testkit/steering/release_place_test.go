//go:build integration

package steering

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: no process of the last release, which knows no places, runs an attempt that names one. Method: as in release_test.go.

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

	err := server.Work(bounded(t), server.WorkConfig{App: newWitness().app(), Pool: place, Server: address, Logger: slog.New(slog.DiscardHandler)})

	if err == nil || !strings.Contains(err.Error(), "a worker must have a name, a pool") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func (r release) testPlaceBesideWorker(t *testing.T) {
	n := serve(t, newWitness().app(), server.Config{})
	c := n.Client().With(bounded(t))
	submitVisit(t, c, "placed", place)
	awaitWaitForPlace(t, c, "placed")

	// The worker of the release passes the older attempt by, and cannot claim its place.
	r.start(t, "work", "--pool", pool, "--server", n.Addr())
	submitVisit(t, c, "anywhere", pool)
	wantVisit(t, c, "anywhere", "the release")
	claimant, _ := r.start(t, "work", "--pool", place, "--server", n.Addr())
	livetest.Eventually(t, "the release refuses the place", func() bool { return !claimant.Running() })

	workIn(t, newWitness().app(), place, n.Addr())
	wantVisit(t, c, "placed", place)
}

func (r release) testPlaceInCluster(t *testing.T) {
	const runs = 8
	db := database.ForTest(t)
	old, _ := r.start(t, "serve", "--listen", livetest.FreeAddress(t), "--partitions", "4",
		"--cluster", db.URL(), "--groups", "2", "--advertise", livetest.FreeAddress(t))
	must(t, old.Wait(bounded(t)))
	ours := serve(t, newWitness().app(), server.Config{Cluster: db.URL()})
	awaitBothOwners(t, db)
	c := ours.Client().With(bounded(t))
	work(t, newWitness().app(), ours.Addr())

	// Each release parks the runs of its log group before their step, although the pool has a worker.
	for n := range runs {
		submitVisit(t, c, fmt.Sprint(n), place)
		livetest.Eventually(t, "the run is parked", func() bool {
			s, err := visit.Status(c, fmt.Sprint(n))
			return err == nil && s.Parked != "" && len(s.Pending) == 0
		})
	}

	old.Kill()
	for n := range runs {
		livetest.Eventually(t, "the format is raised, and the run goes on", func() bool {
			_ = visit.Resume(c, fmt.Sprint(n)) // it fails while the log group has no owner, or if the run is not parked
			s, err := visit.Status(c, fmt.Sprint(n))
			return err == nil && len(s.Pending) == 1
		})
		awaitWaitForPlace(t, c, fmt.Sprint(n))
	}
	workIn(t, newWitness().app(), place, ours.Addr())
	for n := range runs {
		wantVisit(t, c, fmt.Sprint(n), place)
	}
}
