package msg

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"time"
)

// This file has the rules for a day of each month. They are stored as cron expressions.

const (
	monthDaysMin = 28 // each month has these days
	monthDaysMax = 31
	// orLastShift is added to a day such as 30L for its second bit in the days of the month.
	orLastShift = 32
)

// MonthlyIn returns the schedule for a day of each month, or the last day of a shorter month, at a time such as
// "09:00" in a zone. An error is an *Error with CodeInvalidArgument.
func MonthlyIn(zone string, day int, clock string) (Schedule, error) {
	at, err := time.Parse("15:04", clock)
	if err != nil {
		return Schedule{}, Invalid("the time of day is %.100q: want 00:00 to 23:59", clock)
	}
	field := strconv.Itoa(day)
	switch {
	case day < 1 || day > monthDaysMax:
		return Schedule{}, Invalid("the day of the month is %d: want 1 to 31", day)
	case day == monthDaysMax:
		field = "L"
	case day > monthDaysMin:
		field += "L"
	}
	return CronIn(zone, fmt.Sprintf("%d %d %s * *", at.Minute(), at.Hour(), field))
}

// Monthly returns the day and the time with which MonthlyIn makes the fields of the schedule. The day is 0 if there are none.
func (s Schedule) Monthly() (day int, clock string) {
	fields := s.fields()
	if fields == nil || fields[3]+fields[4] != "**" {
		return 0, ""
	}

	minute, oneMinute := decimal(fields[0])
	hour, oneHour := decimal(fields[1])
	number, orLast := strings.CutSuffix(strings.ToUpper(fields[2]), "L")
	day, oneDay := decimal(number)
	if number == "" {
		day, oneDay = monthDaysMax, true
	}

	if !oneMinute || !oneHour || !oneDay || (day > monthDaysMin && !orLast) {
		return 0, ""
	}
	return day, fmt.Sprintf("%02d:%02d", hour, minute)
}

// MissingDay returns a day that the schedule names and that some of its months lack, or 0. A rule for a single month,
// such as that of a leap day, has none.
func (s Schedule) MissingDay() int {
	const february, thirtyDays = 1 << 2, 1<<4 | 1<<6 | 1<<9 | 1<<11
	fields := s.fields()
	c, _ := parseCron(s.Cron) // an invalid one has no months
	if fields == nil || c.day&lastDay != 0 || bits.OnesCount64(c.month) < 2 {
		return 0
	}

	for part := range strings.SplitSeq(fields[2], ",") {
		day, _, _ := cronFields[2].parseSpan(part) // 0 for 30L, and with a step
		if (day > monthDaysMin && c.month&february != 0) || (day == monthDaysMax && c.month&thirtyDays != 0) {
			return day
		}
	}
	return 0
}

// HasDayOrLast reports whether the schedule has a day such as 30L, in which release 0.3.0 has found no times.
func (s Schedule) HasDayOrLast() bool {
	if !strings.ContainsAny(s.Cron, "Ll") {
		return false
	}
	c, _ := parseCron(s.Cron) // an invalid one has no days
	return c.day>>orLastShift != 0
}

// fields returns the five fields of a cron expression, or nil.
func (s Schedule) fields() []string {
	_, expression, _ := CutZone(s.Cron)
	if fields := strings.Fields(expression); len(fields) == len(cronFields) {
		return fields
	}
	return nil
}

// parseLast returns the bits of a day of the month that ends with L, given the text before the L.
func parseLast(number string) (set uint64, problem string) {
	if number == "" {
		return lastDay, ""
	}
	day, ok := decimal(number)
	if !ok || day <= monthDaysMin || day > monthDaysMax {
		return 0, "is not a number from 1 to 31, L, 29L, 30L or 31L"
	}
	return 1<<day | 1<<(orLastShift+day), ""
}
