// Package days adds the unit d, of 24 hours, to the durations of command lines.
//
// Invariants:
//
//  1. A text that time.ParseDuration accepts keeps its value.
//  2. A duration that is too long is an error. It never wraps around.
package days

import (
	"flag"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var withDays = regexp.MustCompile(`^([+-]?)([0-9.]+)d([0-9.].*)?$`)

// Parse is time.ParseDuration for a text that may begin with days, as in 7d or 1d12h.
func Parse(text string) (time.Duration, error) {
	sign, days, rest := "", "0", text
	if parts := withDays.FindStringSubmatch(text); parts != nil {
		sign, days, rest = parts[1], parts[2], parts[3]
		if rest == "" {
			rest = "0"
		}
	}
	hours, badDays := time.ParseDuration(days + "h")
	d, badRest := time.ParseDuration(rest)
	if badDays != nil || badRest != nil || hours > (math.MaxInt64-max(d, 0))/24 {
		return 0, fmt.Errorf("%.100q is not a duration: want one such as 30s, 1h30m or 7d, below 292 years", text)
	}
	if d += 24 * hours; sign == "-" {
		d = -d
	}
	return d, nil
}

// Value is a flag for a duration that accepts days. It serves the packages flag and pflag.
type Value struct{ flag.Value }

// Set implements flag.Value.
func (v Value) Set(text string) error {
	d, err := Parse(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

// String implements flag.Value. The help of both packages omits the default "0".
func (v Value) String() string {
	if v.Value == nil || v.Value.String() == "0s" {
		return "0"
	}
	return v.Value.String()
}

// Get implements flag.Getter.
func (v Value) Get() any {
	d, _ := time.ParseDuration(v.String()) // a Duration has written it
	return d
}

// Type implements pflag.Value.
func (Value) Type() string { return "duration" }

// Allow lets the durations of a set accept days.
func Allow(set *flag.FlagSet) {
	set.VisitAll(func(f *flag.Flag) {
		name, _ := flag.UnquoteUsage(&flag.Flag{Value: f.Value})
		if name != "duration" {
			return
		}
		f.Value = Value{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0"
		}
		if !strings.Contains(f.Usage, "`") { // the help would call it a value
			f.Usage = "`duration`: " + f.Usage
		}
	})
}
