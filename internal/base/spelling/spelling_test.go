package spelling

import (
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// check parses texts between bars. A key is their value, or the beginning of their error.
func check[T any](t *testing.T, parse func(string) (T, error), cases map[string]string) {
	t.Helper()
	for want, texts := range cases {
		for text := range strings.SplitSeq(texts, "|") {
			if got, err := parse(text); err == nil && fmt.Sprint(got) != want || err != nil && !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%q: got %v and %v, want %s", text, got, err, want)
			}
		}
	}
}

func TestDurationsTakeUnitsInAnyCaseExceptMonths(t *testing.T) {
	check(t, Duration, map[string]string{
		"168h0m0s": "7d|7D|1w|1 Week|+7d|7d0| 6 days 24 hours ", "36h0m0s": "1.5d|1d12h|12h1d", "-25h0m0s": "-1d1h", "0s": "0|0d",
		"1h30m0s": "90m|90MIN|1H30M|1h 30min|5400 Seconds", "5ms": "5MS|5000µs", "2562024h0m0s": "106751d",
		"want m or min":   "1M|30 M|1M2d|1M 2days|1M 2DAYS|1mo|2 years",
		"want a duration": "|d|7|-|1d-1h|1d2|1..5h|1,5h|1x|106752d|106751d24h|15251w",
	})
	check(t, DurationOrSeconds, map[string]string{"1m30s": "90|90S"})
}

func TestTimesWithoutAnOffsetAreInUTC(t *testing.T) {
	now := time.Date(2030, 3, 1, 1, 0, 0, 0, time.FixedZone("", 13*3600)) // noon of 28 February in UTC
	towards := func(side Direction) func(string) (string, error) {
		return func(text string) (string, error) {
			at, err := Time(text, now, side)
			return at.UTC().Format(time.RFC3339Nano), err
		}
	}
	check(t, towards(Past), map[string]string{
		"2030-02-27T00:00:00Z": "2030-02-27|Yesterday|36h|1d 12h AGO",
		"2030-02-27T20:00:00Z": "20:00|yesterday 20:00|2030-02-27T20:00|2030-02-27 20:00:00 UTC|2030-02-27t20:00z|" +
			"2030-02-27T21:00:00+01:00|2030-02-27T21:00:00 01:00|2030-02-27 18:30 -0130|2030-02-27 22:00:00+02",
		"2030-02-28T12:00:00Z": "now|0s|12:00|today 1:00+13:00", "2030-02-28T09:00:00.25Z": "9:00:00.25|2030-02-28T09:00:00,25Z",
		"2030-03-01T00:00:00Z": "tomorrow|in 12h",
		"want a time":          "| |0|-1h|2030|2030-02-30|25:00|01/02/2030|20:00 CET|ago", "want m or min": "1M|1M ago",
	})
	check(t, towards(Future), map[string]string{"2030-02-28T20:00:00Z": "20:00|8h", "2030-03-01T09:00:00Z": "9:00", "2030-02-28T11:00:00Z": "1h ago"})
}

func TestSizesArePowersOf1024(t *testing.T) {
	check(t, Size, map[string]string{"1572864": "1572864|1.5M|1.5 mb|1536Ki|1.5MiB", "want a size": "|-1|0.5|1x|9999999T"})
}

func TestRatesHaveACountAndAPeriod(t *testing.T) {
	check(t, func(text string) (string, error) {
		count, per, err := Rate(text)
		return fmt.Sprint(count, per), err
	}, map[string]string{"5 0s": "5|0x5", "5 1s": "5/s|5/S|5 Per second", "20 10m0s": "20/10min",
		"1 2s": "0.5/s|.5/s", "2 800ms": "2.5/s", "want a rate": "|5/|/s|5/0s|5/-1s|5/M|0.0/s|0.000001/w|0.5/0s|99999999999999999999/s"})
}

func TestWordsAreFoldedOrGetASuggestion(t *testing.T) {
	check(t, func(text string) (string, error) { return Word(text, "cancelled", "timer") }, map[string]string{
		"cancelled": "Canceled| CANCELLED", "timer": "timers", "want one of cancelled, timer; did you mean timer?": "tmier", "want one of": "",
	})
}

func TestFlagsKeepTheirValuesAndTheirHelp(t *testing.T) {
	var help strings.Builder
	set := new(flag.FlagSet)
	set.SetOutput(&help)
	set.Duration("keep", 0, "a `time`")
	set.Var(NewBytes(new(int64), 7), "room", "some `bytes`")
	set.Int64("plain", 0, "some `bytes`")
	set.Var(NewFolded(new(string), "off"), "mode", "a `mode`")
	set.Uint("count", 0, "a `number`")
	set.Var(NewLevel(new(slog.Level)), "log-level", "a `level`")
	set.PrintDefaults()
	before := help.String()
	help.Reset()
	Flags(set)
	if set.PrintDefaults(); help.String() != before {
		t.Errorf("got the help\n%swant\n%s", &help, before)
	}
	check(t, func(text string) (any, error) {
		name, value, _ := strings.Cut(text, "=")
		err := set.Set(name, value)
		return set.Lookup(name).Value.(flag.Getter).Get(), err
	}, map[string]string{
		"24h0m0s": "keep=1D", "4096": "room=4K|room=0x1000", "-1": "room=-1", "WARN": "log-level=WARNING|log-level=info+4",
		"read": "mode=Read|mode= READ", "want a value": "mode= ", "want a size": "room=x",
		"want a whole": "count=x|plain=4K", "want a number that is not negative": "count=-1", "want a smaller": "count=99999999999999999999",
	})
}
