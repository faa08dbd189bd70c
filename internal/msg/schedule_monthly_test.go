package msg

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/zone"
)

func TestMonthlyIsDueOnceInEachMonth(t *testing.T) {
	berlin, _ := zone.Load("Europe/Berlin")
	for day := 1; day <= 31; day++ {
		s, err := MonthlyIn("Europe/Berlin", day, "0:30")
		if got, clock := s.Monthly(); err != nil || got != day || clock != "00:30" || s.HasDayOrLast() != (day == 29 || day == 30) || s.MissingDay() != 0 {
			t.Fatalf("day %d: got %+v, %v, which is day %d at %s, or the last one %v", day, s, err, got, clock, s.HasDayOrLast())
		}
		due := TimeOf(time.Date(2096, 1, 1, 0, 0, 0, 0, berlin))
		for month := time.January; month <= 60; month++ { // 2100 is no leap year
			last := time.Date(2096, month+1, 0, 0, 0, 0, 0, berlin).Day()
			want := time.Date(2096, month, min(day, last), 0, 30, 0, 0, berlin)
			if due = s.Next(due, 0); due != TimeOf(want) {
				t.Fatalf("day %d: got %v, want %v", day, due.Std(), want)
			}
		}
	}
}

func TestOnlyDaysThatMonthsLackAreMissing(t *testing.T) {
	for cron, want := range map[string]int{
		"0 9 31 * *": 31, "CRON_TZ=UTC 0 9 15,29 * *": 29, "0 9 30-31 * *": 30, "0 9 31 3,6 *": 31,
		"0 9 28 * *": 0, "0 9 25-31 * *": 0, "0 9 */2 * *": 0, "0 9 30 3,6 *": 0, "0 9 29 2 *": 0, "0 9 30,L * *": 0, "0 9 30l * *": 0, "@monthly": 0, "": 0,
	} {
		if got := (Schedule{Cron: cron}).MissingDay(); got != want {
			t.Errorf("%q: got %d, want %d", cron, got, want)
		}
	}
}
