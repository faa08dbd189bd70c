//go:build integration

package database

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestPowerCutLosesTheUnsyncedCommitThatAKillKeeps ends a server in both ways, each after a commit without fsync.
func TestPowerCutLosesTheUnsyncedCommitThatAKillKeeps(t *testing.T) {
	fulltest.Slow(t, "kills a real database")
	s := VolatileForTest(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rows := func(sql string) int64 {
		t.Helper()
		conn, err := pgx.Connect(t.Context(), s.URL())
		must(err)
		defer conn.Close(t.Context())
		tag, err := conn.Exec(t.Context(), sql)
		must(err)
		return tag.RowsAffected()
	}
	rows(`CREATE TABLE commits AS SELECT 'synced'`)
	rows(`ALTER SYSTEM SET fsync = off`)
	rows(`SELECT pg_reload_conf()`)
	livetest.Eventually(t, "fsync is off", func() bool { return rows(`SELECT WHERE current_setting('fsync') = 'off'`) == 1 })
	rows(`INSERT INTO commits VALUES ('unsynced')`)
	_, err := s.CutPower(func() {})
	must(err)
	must(s.Start(t.Context()))
	if got := rows(`TABLE commits`); got != 1 {
		t.Fatalf("after a power cut: got %d rows, want 1", got)
	}
	rows(`INSERT INTO commits VALUES ('unsynced')`)
	s.Kill()
	must(s.Start(t.Context()))
	if got := rows(`TABLE commits`); got != 2 {
		t.Fatalf("after a kill: got %d rows, want 2", got)
	}
}
