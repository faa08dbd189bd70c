//go:build integration

package outbox_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/outbox"
)

func TestLargestRowThatAddTakesReachesItsTarget(t *testing.T) {
	r := newRig(t, welcome, false)
	name := strings.Repeat("x", 1020<<10-len(`{"Name":""}`))
	must(t, signups.Add(t.Context(), r.db, strings.Repeat("k", 1024), user{name}))
	r.start()
	r.await("workflows?name=welcome", `"completed"`)
}

func TestSourceWaitsForItsTablesAndRefusesRivalsAndSinks(t *testing.T) {
	r := newRig(t, enrol, false)
	r.execute("DROP TABLE holdfast_outbox, holdfast_outbox_topics")
	r.start()
	r.await("sources/signups", "create the tables with outbox.Schema")
	r.execute(outbox.Schema + outbox.Schema)
	r.add("a")
	r.wantEnrolled("a")

	r.do("PUT sources/second", `{"from":"db/signups","to":"workflow/welcome"}`)
	r.await("sources/second", "belongs to the source")
	r.add("b")
	r.wantEnrolled("a", "b")
	if status, answer := r.request("PUT sinks/back", `{"from":"topic/news","to":"db/signups"}`); status != 400 || !strings.Contains(answer, "only sinks from view/NAME") {
		t.Errorf("got %d %s, want the sink refused", status, answer)
	}
}

func TestRowsAreDeletedSevenDaysAfterTheSourceHasPassedThem(t *testing.T) {
	r := newRig(t, enrol, false)
	const rows, passed = "SELECT count(*) FROM holdfast_outbox", "SELECT count(passed_at) FROM holdfast_outbox"
	age := func(days int) {
		r.execute(fmt.Sprintf("UPDATE holdfast_outbox SET passed_at = passed_at - interval '%d days', created_at = created_at - interval '%[1]d days'", days))
	}
	r.add("a", "b")
	age(100) // an outage does not count
	r.start()
	r.wantEnrolled("a", "b")
	r.crash() // a new reader sweeps at once
	livetest.Eventually(t, "the source notes its position", func() bool { return r.count(passed) == 1 })
	r.stop()
	age(6)
	r.add("c")
	r.start()
	r.wantEnrolled("a", "b", "c")
	r.crash()
	livetest.Eventually(t, "the source notes its position again", func() bool { return r.count(passed) == 2 })
	for _, c := range []struct{ days, before, after int }{{2, 3, 1}, {6, 1, 0}} {
		r.stop()
		if got := r.count(rows); got != c.before {
			t.Fatalf("got %d rows, want %d", got, c.before)
		}
		age(c.days)
		r.start()
		livetest.Eventually(t, "the expired rows are deleted", func() bool { return r.count(rows) == c.after })
	}
	r.crash()
	r.add("d")
	r.wantEnrolled("a", "b", "c", "d")
}
