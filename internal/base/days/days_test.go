package days

import (
	"flag"
	"testing"
	"time"
)

func TestFlagsAcceptDays(t *testing.T) {
	const day = 24 * time.Hour
	set := flag.NewFlagSet("", flag.ContinueOnError)
	got := set.Duration("keep", 0, "")
	Allow(set)
	for text, want := range map[string]time.Duration{
		"7d": 7 * day, "1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour, "-1d1h": -25 * time.Hour, "106751d": 106751 * day, "-5s": -5 * time.Second, "0": 0,
	} {
		if err := set.Set("keep", text); err != nil || *got != want {
			t.Errorf("%s: got %v, %v, want %v", text, *got, err, want)
		}
	}
	for _, text := range []string{"", "d", "7", "1d-1h", "1d2", "1h1d", "106752d", "106751d24h"} {
		if err := set.Set("keep", text); err == nil {
			t.Errorf("%q: got %v, want an error", text, *got)
		}
	}
}
