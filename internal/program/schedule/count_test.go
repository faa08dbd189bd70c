package schedule

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the shortcuts find what a visit of each time finds. Method: random periods around odd changes of the clocks.

func TestShortcutsAgreeWithAVisitOfEachTime(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, date := range map[string]string{
		"UTC": "2024-02-29", "Europe/Berlin": "2026-10-25", "America/New_York": "2026-03-08", "Australia/Lord_Howe": "2026-10-04",
		"Pacific/Apia": "2011-12-30", "America/St_Johns": "2006-10-29", "America/Havana": "2026-11-01", "America/Nuuk": "2026-03-29",
	} {
		change, _ := time.Parse(time.DateOnly, date)
		for _, text := range []string{"*/20 * * * *", "0,30 0,2,23 * * *", "15 23 * * SAT", "0 0 * * *", "10,45 1-3 8,25-30 * SUN"} {
			repeat, _ := msg.CronIn(name, text)
			for range 10 {
				first := repeat.Next(msg.TimeOf(change)-msg.Time(random.Int64N(int64(9*day))), 0)
				until := first + msg.Time(random.Int64N(int64(18*day)))
				want := countEach(repeat, first, until+1)
				if got, exact := count(repeat, first, until); got != want || !exact || lastOf(repeat, first, until) != repeat.Last(until, first) {
					t.Fatalf("%s from %v to %v: got %d times up to %v, want %d up to %v",
						repeat.Cron, first.Std(), until.Std(), got, lastOf(repeat, first, until).Std(), want, repeat.Last(until, first).Std())
				}
			}
		}
	}
}

func TestCountStopsOnlyBeyondWhatItsBoundPromises(t *testing.T) {
	for _, c := range []struct {
		cron  string
		years time.Duration
		exact bool
	}{{"* * * * *", 20, true}, {"CRON_TZ=Europe/Berlin * 0-22 * * *", 2, true}, {"CRON_TZ=Europe/Berlin * 0-22 * * *", 100, false}} {
		if n, exact := count(msg.Schedule{Cron: c.cron}, clock("10:00"), clock("10:00").Add(c.years*365*day)); exact != c.exact || n < 1e6 {
			t.Errorf("%+v: got %d, %v", c, n, exact)
		}
	}
}
