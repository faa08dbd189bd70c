package msg

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/zone"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: times in a zone obey the rules for gaps and repeats. Method: a model that reads the zone's clock
// at every minute around a change of its offset.

// awkwardDays has days on or near which the clocks of a zone change.
var awkwardDays = []struct{ zone, day string }{
	{"Europe/Berlin", "2026-03-29"}, {"Europe/Berlin", "2026-10-25"}, {"Europe/Berlin", "2040-12-31"}, {"Europe/Berlin", "2150-10-25"},
	{"Australia/Lord_Howe", "2026-04-04"}, {"Australia/Lord_Howe", "2026-10-03"}, // by half an hour
	{"Pacific/Apia", "2011-12-30"}, {"Pacific/Kiritimati", "1994-12-31"}, {"Pacific/Kwajalein", "1993-08-21"}, // without a day
	{"America/Sao_Paulo", "2018-11-04"}, {"America/Sao_Paulo", "2019-02-17"}, // at midnight
	{"America/Havana", "2026-03-08"}, {"America/Havana", "2026-11-01"}, {"America/Santiago", "2026-09-06"}, {"Africa/Cairo", "2026-10-29"},
	{"America/Asuncion", "2023-10-01"}, {"America/St_Johns", "2010-11-07"}, // back into the day before
	{"Antarctica/Troll", "2026-03-29"}, {"Antarctica/Troll", "2026-10-25"}, {"Antarctica/Casey", "2023-03-08"}, // by two and three hours
	{"Europe/Dublin", "2026-10-25"}, {"Africa/Casablanca", "2026-02-15"}, {"Pacific/Chatham", "2026-09-26"}, {"America/Nuuk", "2024-03-31"},
	{"Asia/Kathmandu", "1985-12-31"}, {"Asia/Pyongyang", "2018-05-04"}, {"America/Ciudad_Juarez", "2022-11-30"}, {"UTC", "2028-02-29"},
}

// modelTimes returns the times of a calendar in a period.
func modelTimes(location *time.Location, from, until time.Time, everyHour bool, matches func(wall time.Time) bool) (times []Time) {
	var latest time.Time
	for t := from; t.Before(until); t = t.Add(time.Minute) {
		local := t.In(location)
		wall := time.Date(local.Year(), local.Month(), local.Day(), local.Hour(), local.Minute(), 0, 0, time.UTC)
		if latest.IsZero() {
			latest = wall.Add(-time.Minute)
		}
		due := false
		for latest.Before(wall) { // the minutes that the clock reaches or passes for the first time
			latest = latest.Add(time.Minute)
			due = due || matches(latest)
		}
		if everyHour && matches(wall) || !everyHour && due {
			times = append(times, TimeOf(t))
		}
	}
	return times
}

// modelDays has fields for the days, and what they mean.
var modelDays = []struct {
	fields  string
	matches func(time.Time) bool
}{
	{"* * *", func(time.Time) bool { return true }},
	{"* * SUN", func(t time.Time) bool { return t.Weekday() == time.Sunday }},
	{"L,30 * *", func(t time.Time) bool { return t.Day() == 30 || t.AddDate(0, 0, 1).Day() == 1 }},
	{"* * SUN#L,FRI#5", func(t time.Time) bool {
		return t.Weekday() == time.Sunday && t.AddDate(0, 0, 7).Month() != t.Month() || t.Weekday() == time.Friday && t.Day() > 28
	}},
	{"* * SUN#1", func(t time.Time) bool { return t.Weekday() == time.Sunday && t.Day() <= 7 }},
}

func TestTimesInAZoneAreThoseOfItsClock(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		for range fulltest.Count(1, 2) {
			c, days := awkwardDays[seedtest.In(t, 0, len(awkwardDays)-1)], modelDays[max(seedtest.In(t, -3, len(modelDays)-1), 0)]
			minutes := seedtest.List(t, 3, func() int { return []int{0, 1, 15, 29, 30, 45, 59}[seedtest.In(t, 0, 6)] })
			hours := seedtest.List(t, 3, func() int { return (23 + seedtest.In(t, 0, 4)) % 24 })
			s, err := CronIn(c.zone, cronList(minutes)+" "+cronList(hours)+" "+days.fields)
			location, _ := zone.Load(c.zone)
			day, _ := time.Parse(time.DateOnly, c.day)
			if err != nil {
				t.Fatalf("%v", err)
			}
			from, until := day.Add(-24*time.Hour), day.Add(48*time.Hour)
			want := modelTimes(location, from, until, len(hours) == 0, func(wall time.Time) bool {
				return among(minutes, wall.Minute()) && among(hours, wall.Hour()) && days.matches(wall)
			})
			compareTimes(t, s, TimeOf(from), TimeOf(until), want)
		}
	})
}

// compareTimes checks Times, and Next and Last from moments between the times.
func compareTimes(t *seedtest.T, s Schedule, from, until Time, want []Time) {
	var got []Time
	for due := range s.Times(from) {
		if due >= until {
			break
		}
		got = append(got, due)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%q from %v: got %v, want %v", s.Cron, from.Std(), got, want)
	}
	for after := from; after < until; after = after.Add(time.Duration(seedtest.In(t, 1, 4*3600)) * time.Second) {
		n, _ := slices.BinarySearch(want, after+1)
		if next := s.Next(after, 0); n < len(want) && next != want[n] || n == len(want) && next < until {
			t.Fatalf("%q after %v: got %v, want time %d of %v", s.Cron, after.Std(), next.Std(), n, want)
		}
		if n > 0 && s.Last(after, want[0]) != want[n-1] {
			t.Fatalf("%q at %v: the last time is %v, want %v", s.Cron, after.Std(), s.Last(after, want[0]).Std(), want[n-1].Std())
		}
	}
}
