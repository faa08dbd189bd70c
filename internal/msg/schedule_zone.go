package msg

import (
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/zone"
)

// This file finds the times of a cron expression in a time zone. A wall time is a time.Time in UTC
// that has the date and the time of day of the zone's clocks.

// zonePrefix begins a cron expression that has a zone. Other implementations of cron write the
// same. Before FormatQueues such an expression was invalid.
const zonePrefix = "CRON_TZ="

// CronIn returns the schedule of a cron expression in a time zone. It returns an *Error with
// CodeInvalidArgument if the zone is unknown.
func CronIn(name, expression string) (Schedule, error) {
	if _, err := zone.Load(name); err != nil {
		return Schedule{}, Invalid("%v", err)
	}
	return Schedule{Cron: zonePrefix + name + " " + expression}, nil
}

// CutZone returns the zone of a cron expression, which may be empty, and the rest.
func CutZone(expression string) (name, rest string, found bool) {
	rest, found = strings.CutPrefix(strings.TrimSpace(expression), zonePrefix)
	if !found {
		return "", expression, false
	}
	name, rest, _ = strings.Cut(rest, " ")
	return name, rest, true
}

const (
	everyHour = 1<<24 - 1 // the set of all hours
	fullDay   = 24 * time.Hour
)

// nextInZone returns the first time of the expression that is not before t. It reports false if
// there is none.
func (c *cron) nextInZone(t time.Time) (time.Time, bool) {
	if c.hour == everyHour {
		return c.nextShown(t)
	}
	wall, ok := c.nextWall(c.latestWall(t.Add(-1)).Add(1))
	for ok { // each round is a later period, and wall is in one
		offset, end := c.period(t)
		if at := wall.Add(-offset); at.Before(t) {
			return t, true // the clocks have skipped it, and the gap ends here
		} else if at.Before(end) {
			return at, true
		}
		t = end
	}
	return t, false
}

// nextShown returns the first time, not before t, at which the clocks show a matching minute.
func (c *cron) nextShown(t time.Time) (time.Time, bool) {
	for { // each round is a later period, and nextWall ends with Time
		offset, end := c.period(t)
		wall, ok := c.nextWall(t.Add(offset))
		if at := wall.Add(-offset); !ok || at.Before(end) {
			return at, ok
		}
		t = end
	}
}

// latestWall returns the latest wall time that the clocks have shown up to t. It is ahead of the
// clocks while they repeat an hour.
func (c *cron) latestWall(t time.Time) (latest time.Time) {
	for from := t.Add(-fullDay); ; { // no clock was set back further; each round is a later period
		offset, end := c.period(from)
		last := end.Add(-1)
		if last.After(t) {
			last = t
		}
		if wall := last.Add(offset); wall.After(latest) {
			latest = wall
		}
		from = end
		if end.After(t) {
			return latest
		}
	}
}

// period returns the offset of the zone at t, and a later time until which it is the same.
func (c *cron) period(t time.Time) (offset time.Duration, end time.Time) {
	local := t.In(c.zone)
	_, seconds := local.Zone()
	_, end = local.ZoneBounds()
	switch {
	case end.IsZero():
		end = Never.Std().Add(2 * fullDay)
	case !end.After(t): // package time ends a leap year one day early
		end = t.Truncate(fullDay).Add(fullDay)
	}
	return time.Duration(seconds) * time.Second, end.UTC()
}
