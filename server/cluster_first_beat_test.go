//go:build integration

package server

import (
	"log/slog"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The node logs its join before its first beat, so the logger can stop the database between the two.
func TestNodeWaitsForADatabaseThatFailsBeforeTheFirstBeat(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	db := database.ForTest(t)
	stop := sync.OnceFunc(func() { db.Stop() })
	options := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.String() == "joined the cluster" {
			stop()
		}
		return a
	}}
	logger := slog.New(slog.NewTextHandler(&livetest.Buffer{}, options))
	r := startServer(t, Config{Cluster: db.URL(), Groups: 2, Advertise: "127.0.0.1:0", Logger: logger}).waitAddress()
	r.awaitReadyz(503, "the node waits for the database")
	stop() // in case a slow first connection has caused that wait
	if err := db.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.awaitReadyz(200, "ready")
	if err := r.end(); err != nil {
		t.Error(err)
	}
}
