//go:build integration

package server

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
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

		servers = start(soon, "one", "two")
		servers[0].awaitCompacted()
		endAll(t, servers...)

		// This start finds no record of an old key, and so adds no duty. But a replica may have stopped before it
		// has copied the note that the last duty is done, and then takes that one up again.
		restarted := time.Now()
		servers = start(time.Hour, "two")
		asked := time.Now()
		_, text := servers[0].ask("GET", "/v1/compact", "")
		var state answer.CompactionStatus
		if err := json.Unmarshal([]byte(text), &state); err != nil {
			t.Fatalf("got %s: %v", text, err)
		}
		isOfLastStart := len(servers) > 1 && state.PendingSeconds > asked.Sub(restarted).Seconds()
		if text != `{"pending_seconds":0}` && !isOfLastStart {
			t.Errorf("got %s after %v, want no new duty", text, asked.Sub(restarted))
		}
		if got := servers[0].secret(keepSecret, "kept", ""); got < len(marker) {
			t.Errorf("the entity with the marker has %d bytes", got)
		}
		endAll(t, servers...)
	})
}
