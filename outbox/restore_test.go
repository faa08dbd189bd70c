package outbox_test

import (
	"strings"
	"testing"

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
