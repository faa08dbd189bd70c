package msg

import (
	"iter"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/zone"
)

// EveryMin is the shortest period of a schedule. Each time costs a record. A fast disk syncs
// ten times in a millisecond.
const EveryMin = time.Millisecond

// CronBytesMax limits a cron expression. A list of all minutes has 169 bytes.
const CronBytesMax = 512

// IsZero reports whether the reminder does not repeat.
func (s Schedule) IsZero() bool { return s == Schedule{} }

// Validate returns an *Error with CodeInvalidArgument if the schedule is invalid. The zero
// schedule is valid.
//
// Cron has five fields, separated by spaces: minute (0-59), hour (0-23), day
// of the month (1-31), month (1-12 or JAN-DEC) and day of the week (0-7 or
// SUN-SAT; 0 and 7 are Sunday), in UTC. A field is *, a number, a range 1-5, or
// a list of those separated by commas; * and ranges may have a step, as in
// */15. If neither day field begins with *, a day has to match only one of them.
//
// The day of the month may be L, the last one, or 29L to 31L: that day, or the last one of a shorter month.
// A day of the week may end with #1 to #5, or #L: only that one of the month.
// A name such as @daily stands for five fields. See CronIn for zones.
func (s Schedule) Validate() error {
	switch {
	case s.IsZero():
		return nil
	case s.Every != 0 && s.Cron != "":
		return Invalid("the schedule has both Every %v and Cron %q; set one of them", s.Every, s.Cron)
	case s.Cron == "" && s.Every < EveryMin:
		return Invalid("the schedule repeats every %v; the shortest period is %v", s.Every, EveryMin)
	case s.Cron == "":
		return nil
	}
	c, err := parseCron(s.Cron)
	if err != nil {
		return err
	}
	if c.next(1) == 0 { // not from 0, which means no time
		return Invalid("cron %q never fires: no such date exists", s.Cron)
	}
	return nil
}

// Next returns the first time of the schedule after a time, or 0 if there is none. The times
// of Every are due, due + Every, due + 2·Every and so on, so the period does not drift. The
// times of Cron are the matching minutes from due on. An invalid schedule has no times.
func (s Schedule) Next(after, due Time) Time {
	switch {
	case s.Cron == "" && s.Every >= EveryMin:
		return nextEvery(after, due, Time(s.Every))
	case s.Cron == "" || s.Every != 0 || after == math.MaxInt64:
		return 0
	}
	c, err := parseCron(s.Cron)
	if err != nil {
		return 0
	}
	return c.next(max(after+1, due))
}

// Last returns the last time of the schedule that is not after now. The earliest result is
// due, which must not be after now.
func (s Schedule) Last(now, due Time) Time {
	if s.Cron == "" && s.Every >= EveryMin && now > due {
		return now - Time(uint64(now-due)%uint64(s.Every))
	}
	c, err := parseCron(s.Cron)
	if err != nil {
		return due
	}
	// Search periods before now, each twice as long as the previous one, so that the cost
	// does not depend on the number of times since due.
	for span := Time(time.Minute); now-due > span/2; span *= 2 {
		last := Time(0)
		for t := c.next(max(now-span, due)); t > 0 && t <= now; t = c.next(t + 1) {
			last = t
		}
		if last > 0 {
			return last
		}
	}
	return due
}

// Times yields the times of the schedule from due on, as Next returns them.
func (s Schedule) Times(due Time) iter.Seq[Time] {
	return func(yield func(Time) bool) {
		next := func(after Time) Time { return s.Next(after, due) }
		if c, err := parseCron(s.Cron); err == nil {
			next = func(after Time) Time { return c.next(after + 1) }
		}
		for t := next(due - 1); t != 0 && yield(t) && t != Never; {
			t = next(t)
		}
	}
}

func nextEvery(after, due, every Time) Time {
	if due > after {
		return due
	}
	gap := uint64(after) - uint64(due) // correct for negative times, too
	last := after - Time(gap%uint64(every))
	if last > math.MaxInt64-every {
		return 0
	}
	return last + every
}

// cron is a parsed expression: a bit for each number that matches.
type cron struct {
	minute, hour, day, month, weekday uint64

	ordinals  uint64         // see ordinalBit
	eitherDay bool           // neither day field begins with *: a day has to match only one
	zone      *time.Location // nil: UTC
}

// lastDay is the bit of L in the days of the month.
const lastDay = 1 << 0

// ordinalBit returns the bit of the n-th day of the week in its month, where 0 is the last one.
// It is above the bits of the days of the week.
func ordinalBit(weekday, n int) uint64 { return 1 << (8*(n+1) + weekday%7) }

// cronNames has the expressions that have a name.
var cronNames = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

// cronField describes the valid values of a field of an expression.
type cronField struct {
	name     string
	min, max int
	names    string // of the values from min on, with three letters each
}

var cronFields = [...]cronField{
	{name: "minute", max: 59},
	{name: "hour", max: 23},
	{name: "day of the month", min: 1, max: 31},
	{name: "month", min: 1, max: 12, names: "janfebmaraprmayjunjulaugsepoctnovdec"},
	{name: "day of the week", max: 7, names: "sunmontuewedthufrisat"},
}

func parseCron(expression string) (c cron, err error) {
	if len(expression) > CronBytesMax {
		return c, Invalid("the cron expression is %d bytes long; it may have %d", len(expression), CronBytesMax)
	}
	name, expression, zoned := CutZone(expression)
	if zoned {
		if c.zone, err = zone.Load(name); err != nil {
			return c, Invalid("%v", err)
		}
	}
	fields := strings.Fields(expression)
	if len(fields) > 0 && fields[0][0] == '@' {
		if fields = strings.Fields(cronNames[strings.ToLower(strings.TrimSpace(expression))]); len(fields) == 0 {
			return c, Invalid("cron %q is unknown: want @hourly, @daily, @weekly, @monthly, @yearly, or five fields", expression)
		}
	}
	if len(fields) != len(cronFields) {
		noun := "fields"
		if len(fields) == 1 {
			noun = "field"
		}
		return c, Invalid("cron %q has %d %s, want 5: minute, hour, day of the month, month, day of the week",
			expression, len(fields), noun)
	}
	for i, set := range [...]*uint64{&c.minute, &c.hour, &c.day, &c.month, &c.weekday} {
		if *set, err = cronFields[i].parse(expression, fields[i]); err != nil {
			return cron{}, err
		}
	}
	c.weekday, c.ordinals = c.weekday&0xff, c.weekday&^0xff
	c.weekday |= c.weekday >> 7 // 7 is Sunday, as 0
	c.eitherDay = fields[2][0] != '*' && fields[4][0] != '*'
	return c, nil
}

// parse returns the numbers that a field matches.
func (f *cronField) parse(expression, text string) (set uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		numbers, problem := f.parsePart(part)
		if problem != "" {
			return 0, Invalid("cron %q: the %s %q %s", expression, f.name, part, problem)
		}
		set |= numbers
	}
	return set, nil
}

// parsePart returns the numbers that a part of a list matches, or the problem with the
// part.
func (f *cronField) parsePart(part string) (set uint64, problem string) {
	if number, ok := strings.CutSuffix(strings.ToUpper(part), "L"); ok && f.max == 31 {
		return parseLast(number)
	}
	if day, ordinal, ok := strings.Cut(part, "#"); ok && f.max == 7 {
		return f.parseOrdinal(day, ordinal)
	}
	span, stepText, hasStep := strings.Cut(part, "/")
	low, high, problem := f.parseSpan(span)
	if problem != "" {
		return 0, problem
	}
	step := 1
	if hasStep {
		var ok bool
		step, ok = decimal(stepText)
		switch {
		case !ok || step < 1 || step > f.max:
			return 0, "has a step that is not a number from 1 to " + strconv.Itoa(f.max)
		case !strings.ContainsAny(span, "*-"):
			return 0, "has a step without a range; write " + span + "-" + strconv.Itoa(f.max) + "/" + stepText
		}
	}
	for n := low; n <= high; n += step {
		set |= 1 << n
	}
	return set, ""
}

// parseOrdinal returns the bit of a day of the week such as FRI#2.
func (f *cronField) parseOrdinal(day, ordinal string) (set uint64, problem string) {
	weekday, ok := f.number(day)
	n := strings.Index("L12345", strings.ToUpper(ordinal))
	if !ok || n < 0 || len(ordinal) != 1 {
		return 0, "is not one day with #1 to #5 or #L, as in FRI#2"
	}
	return ordinalBit(weekday, n), ""
}

// parseSpan returns the first and last value of *, a number or a range.
func (f *cronField) parseSpan(span string) (low, high int, problem string) {
	if span == "*" {
		return f.min, f.max, ""
	}
	first, last, isRange := strings.Cut(span, "-")
	low, ok := f.number(first)
	high = low
	if ok && isRange {
		high, ok = f.number(last)
		if high == 0 && low > 0 && f.max == 7 {
			high = 7 // SAT-SUN
		}
	}
	switch {
	case !ok && f.names != "":
		return 0, 0, "is not a number from " + strconv.Itoa(f.min) + " to " + strconv.Itoa(f.max) + " or a name of three letters"
	case !ok:
		return 0, 0, "is not a number from " + strconv.Itoa(f.min) + " to " + strconv.Itoa(f.max)
	case high < low:
		return 0, 0, "is a range that ends before it begins; write two ranges, with a comma between them"
	}
	return low, high, ""
}

// number parses a number or a name.
func (f *cronField) number(text string) (int, bool) {
	if at := strings.Index(f.names, strings.ToLower(text)); len(text) == 3 && at >= 0 && at%3 == 0 {
		return f.min + at/3, true
	}
	n, ok := decimal(text)
	return n, ok && n >= f.min && n <= f.max
}

// decimal parses one or two digits.
func decimal(text string) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 8)
	return int(n), err == nil && len(text) <= 2
}

// next returns the first matching minute that is not before a time, or 0 if Time cannot
// represent it.
func (c *cron) next(from Time) Time {
	var t time.Time
	var ok bool
	if c.zone == nil {
		t, ok = c.nextWall(from.Std())
	} else {
		t, ok = c.nextInZone(from.Std())
	}
	if !ok || t.After(Never.Std()) {
		return 0
	}
	return TimeOf(t)
}

// nextWall returns the first matching minute of a calendar without gaps that is not before a time.
// It reports false if there is none in the range of Time.
func (c *cron) nextWall(from time.Time) (time.Time, bool) {
	end := Never.Std()
	t := from.Truncate(time.Minute)
	if t.Before(from) {
		t = t.Add(time.Minute)
	}
	for !t.After(end) {
		year, month, day := t.Date()
		hour, hourOK := nextBit(c.hour, t.Hour())
		minute, minuteOK := nextBit(c.minute, t.Minute())
		switch {
		case c.month>>month&1 == 0:
			t = time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		case !c.matchesDay(t) || !hourOK:
			t = time.Date(year, month, day+1, 0, 0, 0, 0, time.UTC)
		case hour != t.Hour():
			t = time.Date(year, month, day, hour, 0, 0, 0, time.UTC)
		case !minuteOK:
			t = time.Date(year, month, day, hour+1, 0, 0, 0, time.UTC)
		case minute != t.Minute():
			t = time.Date(year, month, day, hour, minute, 0, 0, time.UTC)
		default:
			return t, true
		}
	}
	return t, false
}

// countsFromEnd reports whether a field has L or #, which may need the length of the month.
func (c *cron) countsFromEnd() bool { return c.day&lastDay|c.day>>orLastShift|c.ordinals != 0 }

func (c *cron) matchesDay(t time.Time) bool {
	day := c.day>>t.Day()&1 == 1
	weekday := c.weekday>>t.Weekday()&1 == 1
	if c.countsFromEnd() {
		left := time.Date(t.Year(), t.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day() - t.Day()
		day = day || left == 0 && (c.day&lastDay != 0 || c.day>>(orLastShift+t.Day()) != 0)
		weekday = weekday || c.ordinals&ordinalBit(int(t.Weekday()), (t.Day()+6)/7) != 0 || c.ordinals&ordinalBit(int(t.Weekday()), 0) != 0 && left < 7
	}
	if c.eitherDay {
		return day || weekday
	}
	return day && weekday
}

// nextBit returns the first bit of the set that is not below from.
func nextBit(set uint64, from int) (int, bool) {
	rest := set >> from
	return from + bits.TrailingZeros64(rest), rest != 0
}
