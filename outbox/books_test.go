//go:build integration

package outbox_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
)

// Goal: each committed row has one fate, also if users change the table, the database or the server around it.

const handOver = "UPDATE holdfast_outbox_topics SET source = NULL WHERE topic = 'signups'"

func TestOnlyARowThatIsReadAgainIsARepeat(t *testing.T) {
	r := newRig(t, welcome, false)
	r.add("ada")
	r.start()
	r.wantEnrolled("ada")
	r.do("POST sources/signups/seek", `{"to":"oldest"}`)
	r.await("sources/signups", `"taken":2,"dead_letters":0`)
	r.stop()
	backup := r.dump()
	r.start()
	r.add("ada")
	r.await("sources/signups", `"taken":2,"dead_letters":1`)
	r.do("POST sources/signups/redeliver", "")
	r.await("sources/signups/letters", `"id":2`)

	r.stop()
	r.execute(backup)
	r.add("ada") // at an offset that the source has read
	r.start()
	r.await("sources/signups", "--to nearest")
	r.do("POST sources/signups/seek", `{"to":"oldest"}`)
	r.await("sources/signups", `"taken":3,"dead_letters":2`)

	r.do("DELETE sources/signups?force=true", "")
	r.crash() // the code declares the source again
	r.await("sources/signups", `"taken":2,"dead_letters":0`)
	r.wantEnrolled("ada")
}

func TestSecondInstallationWaitsForTheHandOver(t *testing.T) {
	first := newRig(t, enrol, false)
	second := *first
	second.store = memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})
	first.start()
	first.add("a")
	first.wantEnrolled("a")
	second.start()
	second.await("overview", handOver)
	first.stop()
	first.execute("DELETE FROM holdfast_outbox_topics WHERE topic <> 'signups'") // as after a claim of release 0.5.0
	second.crash()
	first.start()
	first.add("b")
	first.wantEnrolled("a", "b")
	second.await("sources/signups", `"taken":0`)

	first.stop()
	first.execute(handOver)
	second.wantEnrolled("a", "b")
	first.start()
	first.await("sources/signups", "another installation")
}

func TestDeletedRowsThatWereReadStopNoSource(t *testing.T) {
	r := newRig(t, enrol, false)
	r.add("a", "b", "c", "d")
	r.start()
	r.wantEnrolled("a", "b", "c", "d")
	r.execute("DELETE FROM holdfast_outbox WHERE position IN (1, 3)")
	r.sweep("SELECT count(*) FROM holdfast_outbox_topics WHERE passed_position = 4", 1)
	r.add("e")
	r.wantEnrolled("a", "b", "c", "d", "e")
	r.do("POST sources/signups/seek", `{"to":"oldest"}`)
	r.wantEnrolled("a", "b", "c", "d", "e", "a", "c", "e")
}

func TestRestoreOfTheRowsAloneIsNoDeletion(t *testing.T) {
	r := newRig(t, enrol, false)
	r.add("a", "b")
	r.start()
	r.wantEnrolled("a", "b")
	r.stop()
	r.execute("UPDATE holdfast_outbox SET position = NULL, mark = NULL WHERE position = 1")
	r.start()
	r.await("sources/signups", "a seek --to 2")
	r.do("POST sources/signups/seek", `{"to":"2"}`)
	r.wantEnrolled("a", "b", "b")
}

func TestPolicyThatMayHideRowsIsAProblem(t *testing.T) {
	r := newRig(t, enrol, false)
	r.execute(`CREATE ROLE reader LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_outbox, holdfast_outbox_topics TO reader;
		ALTER TABLE holdfast_outbox ENABLE ROW LEVEL SECURITY; CREATE POLICY writers ON holdfast_outbox FOR INSERT WITH CHECK (true)`)
	r.url += "?user=reader"
	r.add("a")
	r.start()
	r.await("overview", "row-level security")
	r.execute("CREATE POLICY server ON holdfast_outbox TO reader USING (true)")
	r.wantEnrolled("a")
	r.execute("CREATE POLICY tenants ON holdfast_outbox AS RESTRICTIVE USING (key = 'other')")
	r.await("overview", "row-level security")
}

func TestNoSettingParameterOrTimeStopsATopic(t *testing.T) {
	r := newRig(t, enrol, false)
	r.execute(`ALTER ROLE ALL SET datestyle = 'SQL, DMY';
		INSERT INTO holdfast_outbox (topic, key, value, created_at)
		SELECT 'signups', 'all', json_build_object('Name', at), at::timestamptz FROM unnest(ARRAY['now', 'infinity', '-infinity', '290000-01-01']) at`)
	r.url = strings.Replace(r.url, "127.0.0.1", "localhost", 1) + "?keepalives=1&keepalives_idle=30&gssencmode=disable&hostaddr=127.0.0.1"
	r.start()
	r.wantEnrolled("now", "infinity", "-infinity", "290000-01-01")
}
