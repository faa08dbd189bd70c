//go:build integration

package outbox_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
)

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
	r.execute(handOver)
	older := r.store
	r.store = memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}) // the later life of that server
	r.start()
	r.wantEnrolled("a", "b", "c")
	r.sweep("SELECT count(passed_at) FROM holdfast_outbox WHERE position = 2", 1)
	r.execute(expire)
	r.sweep("SELECT count(*) FROM holdfast_outbox", 0)
	r.stop()
	r.execute(handOver)
	r.store = older
	r.add("d")
	r.start()
	r.await("sources/signups", "the retention has deleted the offsets 1 to 2")
	r.do("POST sources/signups/seek", `{"to":"nearest"}`)
	r.wantEnrolled("a", "d")
}
