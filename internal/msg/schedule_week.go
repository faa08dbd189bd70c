package msg

import (
	"math/bits"
	"strconv"
	"strings"
)

// This file notices a cron expression that names both seven days in a row and a day of the week.

// weekDays is the number of days in a row that have each day of the week once.
const weekDays = 7

// WeekOrWeekday reports whether a cron expression names seven days in a row and also a day of the week, as "0 9 1-7 * MON" does.
// Other schedulers read that as the first Monday, but here a day has to match only one of the two fields.
// Meant is the day of the week with an ordinal that its author probably wants, such as "MON#1".
func (s Schedule) WeekOrWeekday() (meant string, found bool) {
	c, _ := parseCron(s.Cron) // an invalid one has no days
	if !c.eitherDay {
		return "", false
	}

	// The bit of a day stays set if the six days after it are named, too.
	days := c.day & (1<<(monthDaysMax+1) - 1) &^ lastDay
	starts := days
	for n := 1; n < weekDays; n++ {
		starts &= days >> n
	}
	if starts == 0 {
		return "", false
	}

	first := bits.TrailingZeros64(starts)
	ordinal := strconv.Itoa((first-1)/weekDays + 1)
	if first+weekDays-1 > monthDaysMin { // not every month has this week, so it stands for the last one
		ordinal = "L"
	}

	weekday := bits.TrailingZeros64(c.weekday|c.ordinals) % 8 // see ordinalBit
	return strings.ToUpper(cronFields[4].names[3*weekday:][:3]) + "#" + ordinal, true
}
