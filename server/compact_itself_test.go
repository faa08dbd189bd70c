//go:build integration

package server

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: data that must leave the files does so without an operator. Method: that of compact_marker_test.go.

func TestErasureWaitsEightDaysForABackupThatHasStopped(t *testing.T) {
	fulltest.Slow(t, "waits for backups in real time")
	t.Parallel()
	const day = 24 * time.Hour
	c := Config{DataDir: t.TempDir(), Partitions: 2, CompactAfter: 200 * time.Millisecond}
	s := startSecrets(t, c)[0]
	stopped, regular := s.newTarget(), s.newTarget()
	backUp := func(to backup.Config) {
		t.Helper()
		if err := backup.New(to).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	pass := func(d time.Duration) { s.clock.Raise(s.clock.Time().Add(d)) }
	awaitWaitFor := func(target string) {
		t.Helper()
		livetest.Eventually(t, "the compaction waits for "+target, func() bool {
			_, text := s.ask("GET", "/v1/compact", "")
			return strings.Contains(text, "the log is kept for the backup "+target)
		})
	}

	// The age of the last backup does not count.
	s.secret(keepSecret, "other", "stays")
	backUp(stopped)
	backUp(regular)
	targets := s.metrics.backups.feed.Load().Targets()
	pass(30 * day)
	marker := s.plantMarker()
	s.secret(wipeSecret, "kept", "")
	awaitWaitFor(targets[0].ID)

	// The regular target has the first erasure, and still gets its time for the second.
	pass(7 * day)
	backUp(regular)
	later := s.plantMarker()
	s.secret(wipeSecret, "kept", "")
	s.says("POST", "/v1/compact", "", 409, targets[0].ID)
	if placesWith(t, marker, nil, c) == nil {
		t.Error("the log of the stopped target is gone after seven days")
	}

	pass(day)
	awaitWaitFor(targets[1].ID)
	livetest.Eventually(t, "the first erasure has left the files", func() bool { return placesWith(t, marker, nil, c) == nil })

	backUp(regular)
	s.awaitCompacted()
	wantMarkerGone(t, later, nil, c)
	backUp(stopped)
	endAll(t, s)
}

func TestNewKeyLetsPlainTextAndTheOldKeyLeaveTheFiles(t *testing.T) {
	t.Parallel()
	onEachStorage(t, func(t *testing.T, schema *database.Schema, configs []Config) {
		start := func(compactAfter time.Duration, keys ...string) []*runningServer {
			for i := range configs {
				configs[i].EncryptionKeys, configs[i].CompactAfter = keyFile(t, keys...), compactAfter
			}
			return startSecrets(t, configs...)
		}
		const soon = 200 * time.Millisecond

		servers := start(time.Hour)
		marker := servers[0].plantMarker()
		endAll(t, servers...)
		if placesWith(t, marker, schema, configs...) == nil {
			t.Fatal("the marker is in no file")
		}

		// The duty outlasts a restart, although the newest records have the key by then.
		servers = start(time.Hour, "one")
		servers[0].secret(keepSecret, "other", "stays")
		endAll(t, servers...)
		servers = start(soon, "one")
		servers[0].awaitCompacted()
		wantMarkerGone(t, marker, schema, configs...)
		endAll(t, servers...)

		log := &livetest.Buffer{}
		for i := range configs {
			configs[i].Logger = slog.New(slog.NewTextHandler(log, nil))
		}
		servers = start(soon, "one", "two")
		servers[0].awaitCompacted()
		awaitPurgeOnFollowers(t, log, configs)
		endAll(t, servers...)

		servers = start(time.Hour, "two")
		servers[0].says("GET", "/v1/compact", "", 200, `{"pending_seconds":0}`)
		if got := servers[0].secret(keepSecret, "kept", ""); got < len(marker) {
			t.Errorf("the entity with the marker has %d bytes", got)
		}
		endAll(t, servers...)
	})
}

// awaitPurgeOnFollowers waits until each replica has the manifest that ends a purge. One that stops earlier may lead next, and
// then repeats the purge. The leader logs the purge when it has published that manifest.
func awaitPurgeOnFollowers(t *testing.T, log *livetest.Buffer, configs []Config) {
	t.Helper()
	if configs[0].Replicas == "" {
		return
	}
	livetest.Eventually(t, "the leader has published the purge", func() bool { return strings.Contains(log.String(), "has left all files") })
	livetest.Eventually(t, "all replicas have one manifest", func() bool {
		first := manifestOfCopy(configs[0])
		return first != "" && !slices.ContainsFunc(configs, func(c Config) bool { return manifestOfCopy(c) != first })
	})
}
