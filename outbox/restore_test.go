package outbox_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: no restore makes a source skip a row of the table. Method: pg_dump, and a register that shows each effect.

const (
	dropSchema = "DROP SCHEMA public CASCADE;"
	// expire lets eight days pass.
	expire = "UPDATE holdfast_outbox SET passed_at = passed_at - interval '8 days'"
)

// dump returns the statements that replace the tables by their present state.
func (r *rig) dump() string {
	r.Helper()
	text, err := r.postgres.Dump("public")
	must(r.T, err)
	return dropSchema + strings.Replace(string(text), "'search_path', '', false", "'search_path', '', true", 1)
}

// startAndDumpBacklog returns a dump in which a is read, and b and c have no offsets. The server is stopped.
func (r *rig) startAndDumpBacklog() string {
	r.Helper()
	r.start()
	r.add("a")
	r.wantEnrolled("a")
	r.stop()
	r.add("b", "c")
	return r.dump()
}

// sweep restarts the server, whose new reader sweeps at once, and waits until a query counts a number.
func (r *rig) sweep(query string, want int) {
	r.Helper()
	r.crash()
	livetest.Eventually(r.T, query, func() bool { return r.count(query) == want })
}

func TestSourceContinuesInARestoredBacklogThatHasAllReadRows(t *testing.T) {
	r := newRig(t, enrol, false)
	r.start()
	r.add("a")
	r.wantEnrolled("a")
	r.stop()
	r.add("b", "c", "d", "e")
	whole := r.dump()
	r.execute("DELETE FROM holdfast_outbox WHERE id > 3") // so the source gets only half way
	r.start()
	r.wantEnrolled("a", "b", "c")
	r.stop()
	r.execute(whole)
	r.add("new")
	r.start()
	r.wantEnrolled("a", "b", "c", "d", "e", "new")
}

func TestNearestSkipsNoRowAfterARestoreThatLostReadRows(t *testing.T) {
	t.Parallel()
	for name, added := range map[string][]string{"the table is shorter": {"x"}, "the table is longer": {"x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, enrol, false)
			backup := r.startAndDumpBacklog()
			r.add("lost", "lost too")
			r.start()
			r.wantEnrolled("a", "b", "c", "lost", "lost too")
			r.stop()
			r.execute(backup)
			r.add(added...)
			r.start()
			r.await("sources/signups", "its rows from offset 1 on may be unread; a seek --to nearest")
			r.crash()
			r.do("POST sources/signups/seek", `{"to":"nearest"}`)
			r.wantEnrolled(append([]string{"a", "b", "c", "lost", "lost too", "b", "c"}, added...)...)
		})
	}
}

func TestRestoreIsNoticedAfterASeekWithoutLaterRows(t *testing.T) {
	r := newRig(t, enrol, false)
	backup := r.startAndDumpBacklog()
	r.add("lost")
	r.start()
	r.wantEnrolled("a", "b", "c", "lost")
	r.do("POST sources/signups/seek", `{"to":"newest"}`)
	r.sweep("SELECT count(*) FROM holdfast_outbox_topics WHERE passed_position = 4", 1)
	r.stop()
	r.execute(backup)
	r.add("x", "y")
	r.start()
	r.await("sources/signups", "the database was restored")
}

func TestServerLeavesHalfRestoredTablesAlone(t *testing.T) {
	r := newRig(t, enrol, false)
	tables, rest, found := strings.Cut(r.startAndDumpBacklog(), "INSERT INTO")
	if !found {
		t.Fatalf("got the dump %s, want rows", tables)
	}
	r.execute(tables)
	r.start()
	r.await("sources/signups", "wait for the end of its restore")
	if got := r.count("SELECT count(*) FROM holdfast_outbox_topics"); got != 0 {
		t.Fatalf("got %d topics before the restore has added any", got)
	}
	r.stop()
	r.execute("INSERT INTO" + rest)
	r.start()
	r.wantEnrolled("a", "b", "c")
}

func TestPositionBeforeTheRetentionNamesThatCause(t *testing.T) {
	r := newRig(t, enrol, false)
	r.startAndDumpBacklog()
	older := r.store
	r.store = memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}) // the later life of that server
	r.start()
	r.wantEnrolled("a", "b", "c")
	r.sweep("SELECT count(passed_at) FROM holdfast_outbox WHERE position = 2", 1)
	r.execute(expire)
	r.sweep("SELECT count(*) FROM holdfast_outbox", 0)
	r.stop()
	r.store = older
	r.add("d")
	r.start()
	r.await("sources/signups", "the retention has deleted the offsets 1 to 2")
	r.do("POST sources/signups/seek", `{"to":"nearest"}`)
	r.wantEnrolled("a", "d")
}
