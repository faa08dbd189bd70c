// Package show formats numbers, times and JSON values for the pages of the console.
//
// Invariants:
//
//  1. A function that returns HTML escapes all text in it.
//  2. The size of a formatted value is bounded, and a shortened value is marked.
//  3. Long, Whole and Value lead to all that they leave out. Cut, ID and Brief are for previews of another page.
package show

import (
	"fmt"
	"html/template"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// thinSpace separates groups of digits, and does not break a line.
	thinSpace = "\u202f"
)

// Number formats an integer with groups of three digits.
func Number(n any) string {
	digits := fmt.Sprint(n)
	first := strings.Count(digits, "-")
	for i := len(digits) - 3; i > first; i -= 3 {
		digits = digits[:i] + thinSpace + digits[i:]
	}
	return digits
}

// Plural returns one if the integer n is 1, and many otherwise.
func Plural(n any, one, many string) string {
	if fmt.Sprint(n) == "1" {
		return one
	}
	return many
}

// Count formats an integer with its noun.
func Count(n any, one, many string) string { return Number(n) + " " + Plural(n, one, many) }

// Bytes formats a size.
func Bytes(n int64) string {
	size, units := float64(n), []string{"B", "kB", "MB", "GB", "TB"}
	for size >= 1000 && len(units) > 1 {
		size, units = size/1000, units[1:]
	}
	return rounded(size) + " " + units[0]
}

// rounded formats a number with one decimal if it is below ten.
func rounded(f float64) string {
	if f < 10 {
		return strings.TrimSuffix(strconv.FormatFloat(f, 'f', 1, 64), ".0")
	}
	return strconv.FormatFloat(f, 'f', 0, 64)
}

// Duration formats a duration with at most two units. console.js does the same for whole seconds.
func Duration(d time.Duration) string {
	two := func(large time.Duration, largeName string, small time.Duration, smallName string) string {
		return strings.TrimSuffix(fmt.Sprintf("%d %s %d %s", d/large, largeName, d%large/small, smallName), " 0 "+smallName)
	}
	switch {
	case d <= 0:
		return "0 s"
	case d < time.Second:
		return rounded(max(d.Seconds()*1000, 0.1)) + " ms"
	case d < time.Minute:
		return rounded(d.Seconds()) + " s"
	case d < time.Hour:
		return two(time.Minute, "min", time.Second, "s")
	case d < day:
		return two(time.Hour, "h", time.Minute, "min")
	}
	return two(day, "d", time.Hour, "h")
}

// Rule formats the Go duration at the end of a text such as "every 1h0m0s", without rounding it.
func Rule(text string) string {
	last := strings.LastIndexByte(text, ' ') + 1
	d, err := time.ParseDuration(text[last:])
	if err != nil || d <= 0 {
		return text
	}

	var parts []string
	for _, unit := range units {
		if d >= unit.length {
			parts = append(parts, fmt.Sprintf("%d %s", d/unit.length, unit.name))
		}
		d %= unit.length
	}
	if d > 0 {
		return text
	}
	return text[:last] + strings.Join(parts, " ")
}

var units = []struct {
	length time.Duration
	name   string
}{{day, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}, {time.Millisecond, "ms"}}

// IsNever reports whether a time is msg.Never, which no clock reaches.
func IsNever(t time.Time) bool { return !t.Before(time.Unix(0, math.MaxInt64)) }

// Relative returns an element such as "5 s ago" or "in 2 min", or the word "never".
func Relative(t, now time.Time) template.HTML {
	past := now.Sub(t).Round(time.Second)
	switch {
	case IsNever(t):
		return "never"
	case past < 0:
		return element(t, "relative", "in "+Duration(t.Sub(now).Round(time.Second)))
	case past < 2*time.Second:
		return element(t, "relative", "just now")
	}
	return element(t, "relative", Duration(past)+" ago")
}

// Age returns an element with the time since t.
func Age(t, now time.Time) template.HTML {
	return element(t, "age", Duration(now.Sub(t).Round(time.Second)))
}

// Clock returns an element with the time in UTC, and with the date unless it is today.
func Clock(t, now time.Time) template.HTML {
	if t.Truncate(day).Equal(now.Truncate(day)) {
		return element(t, "clock", t.UTC().Format("15:04:05.000"))
	}
	return element(t, "clock", t.UTC().Format(time.DateTime))
}

// Instant formats a time for scripts.
func Instant(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func element(t time.Time, form, text string) template.HTML {
	return template.HTML(fmt.Sprintf(`<time data-is="%s" datetime="%s" title="%[2]s">%s</time>`, form, Instant(t), text))
}

var timeText = regexp.MustCompile(`>[^<]*</time>`)

// WithoutTimes removes the texts of time elements, which change although their times do not.
func WithoutTimes(html string) string { return timeText.ReplaceAllString(html, ">") }

// Version returns the version of a program, or "" if its build has none.
func Version(version string) string {
	if version == "unknown" || version == "(devel)" {
		return ""
	}
	return version
}

// Failure is the text of an error, in which no part repeats the other. One part may be empty.
type Failure struct{ Code, Message string }

// Error returns the text of an error. It leaves out the code of errors that have declared none.
func Error(code, message string) Failure {
	switch {
	case message == "" || message == code || message == strings.ReplaceAll(code, "_", " "):
		return Failure{Code: code}
	case code == "failed":
		return Failure{Message: message}
	}
	return Failure{code, strings.TrimPrefix(message, code+": ")}
}

func (f Failure) String() string {
	if f.Code == "" || f.Message == "" {
		return f.Code + f.Message
	}
	return f.Code + ": " + f.Message
}

// Cut shortens a text at its end.
func Cut(runesMax int, text string) string {
	for offset := range text {
		if runesMax--; runesMax < 0 {
			return text[:offset] + "…"
		}
	}
	return text
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote quotes a word for a POSIX shell, if it needs that.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
