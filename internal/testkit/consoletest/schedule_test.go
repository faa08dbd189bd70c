//go:build integration

package consoletest

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
)

func TestStoredSchedulesComeInPagesAndInSQL(t *testing.T) {
	s := serve(t, query.SQL())
	plan := holdfast.Plan{When: holdfast.CronIn("Asia/Kolkata", "0 9 29 2 *"), Overlap: holdfast.SkipOverlap, Jitter: time.Minute}
	for n := range 50 {
		must(0, visits.PutSchedule(s.client, fmt.Sprintf("s-%02d", n), plan, "front"))
	}
	s.open("/ui/schedules").has("from the code").has("in Asia/Kolkata").has("during a run: skip").has("29 Feb").lacks("s-49").
		follow("Next page").has("s-49").has("stored").lacks("from the code")
	s.open("/ui/schedules?name=visit").has("s-49").lacks("hourly")
	s.open("/ui/query?sql=" + url.QueryEscape("SELECT zone || '-' || overlap || '-' || sum(stored) FROM schedules WHERE workflow = 'visit'")).has("Asia/Kolkata-skip-50")
}

func TestSchedulesSayWhetherTheySkipShortMonths(t *testing.T) {
	s := serve(t)
	must(0, visits.PutSchedule(s.client, "m", holdfast.MonthlyIn("Europe/Berlin", 30, "09:00"), "front"))
	s.open("/ui/schedules").has("monthly on day 30 at 09:00 in Europe/Berlin").has("or on the last day").lacks("is skipped")
	must(0, visits.PutSchedule(s.client, "m", holdfast.Cron("0 9 30 * *"), "front"))
	s.open("/ui/schedules").has("day 30 is skipped").lacks("monthly on day")
}
