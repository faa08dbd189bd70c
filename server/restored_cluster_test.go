//go:build integration

package server

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// markedCopy returns the address of a pg_dump copy of a database, which is marked as restored.
func markedCopy(t *testing.T, db *database.Server) string {
	t.Helper()
	dump, err := db.Dump("holdfast")
	if err != nil {
		t.Fatal(err)
	}
	address := restoreSchema(t, dump).URL()
	if _, err := (&RestoreMark{Cluster: address, Activate: true}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	return address
}

func TestMarkedCopyOfAClusterPostsToNoCustomerUntilItIsResumed(t *testing.T) {
	fulltest.Slow(t, "starts real databases")
	t.Parallel()
	var posts atomic.Int32
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) }))
	receiver.Start()
	t.Cleanup(receiver.Close)
	db := database.ForTest(t)
	c := Config{Cluster: db.URL(), Partitions: 2, Groups: 2, AllowedEndpoints: []string{receiver.URL}}
	c.App = holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{}))
	original := startServer(t, c).waitReady()
	original.addTenants(0, 2, receiver.URL)
	livetest.Eventually(t, "both posts", func() bool { return posts.Load() >= 2 })
	if _, err := (&RestoreMark{Cluster: c.Cluster}).Run(t.Context()); !errors.Is(err, host.ErrInUse) {
		t.Errorf("the mark of a cluster that runs: got %v, want ErrInUse", err)
	}
	c.Cluster = markedCopy(t, db)
	endAll(t, original)
	before := posts.Load()

	copied := startServer(t, c).waitReady()
	if _, err := customerFeed.Submit(copied.Client().With(t.Context()), "0", 7); err != nil {
		t.Fatal(err)
	}
	copied.awaitAnswer("/v1/overview", `"endpoints_restored":{"`+customerFeed.Name()+`":2}`)
	livetest.Eventually(t, "the review is stored", func() bool { return copied.backend.(*clusterBackend).latest.Load().RestoreReview() != "" })
	endAll(t, copied)
	if got := posts.Load(); got != before {
		t.Fatalf("the copy has posted %d times, want never", got-before)
	}

	copied = startServer(t, c).waitReady()
	if status, text := copied.ask("POST", "/v1/feeds/"+customerFeed.Name()+"/0/endpoints/default/resume", ""); status >= 300 {
		t.Fatalf("resume: got %d %s", status, text)
	}
	livetest.Eventually(t, "the post after the resume", func() bool { return posts.Load() > before })
	endAll(t, copied)
}

func TestSinksOfAMarkedCopyOfAClusterWaitForAnOperator(t *testing.T) {
	for name, use := range map[string]func(r *sinkRig, cluster string) Config{
		"in the cluster": func(_ *sinkRig, cluster string) Config { return Config{Cluster: cluster} },
		"after an export": func(r *sinkRig, cluster string) Config {
			dir := r.t.TempDir()
			r.must((&Transfer{Export: true, Cluster: cluster, DataDir: dir}).Run(r.t.Context(), nil, io.Discard, io.Discard))
			return Config{DataDir: dir}
		},
	} {
		t.Run(name, func(t *testing.T) {
			fulltest.Slow(t, "starts real databases")
			r := newSinkRig(t)
			db := database.ForTest(t)
			r.start(Config{Cluster: db.URL()})
			r.publish("a")
			r.wantWritten("a")
			r.finish()
			c := use(r, markedCopy(t, db))
			r.steps.Store(0)
			r.start(c)
			r.publish("x")
			r.wantHalted("the data is from a backup")
			r.finish()
			if got := r.steps.Load(); got != 0 {
				t.Fatalf("got %d steps at the broker, want none", got)
			}
			r.start(c)
			r.want("", r.ResumeSink(t.Context(), "out"))
			r.wantWritten("ax")
			r.finish()
			r.start(c)
			r.publish("y")
			r.wantWritten("axy")
			r.finish()
		})
	}
}

func TestMarkNeedsADatabaseWithACluster(t *testing.T) {
	if _, err := new(RestoreMark).Run(t.Context()); !errors.Is(err, ErrInvalid) {
		t.Errorf("without an address: got %v, want ErrInvalid", err)
	}
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	_, err := (&RestoreMark{Cluster: database.ForTest(t).URL()}).Run(t.Context())
	if !errors.Is(err, host.ErrIncompatible) || !strings.Contains(err.Error(), "restore the database first") {
		t.Errorf("at an empty database: got %v, want ErrIncompatible with advice", err)
	}
}
