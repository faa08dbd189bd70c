package msg

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func TestDurationEndsOnceItHasPassedOutsideOfGaps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var gaps Gaps
		skipped := map[Time]bool{}
		for range random.IntN(6) {
			from := Time(random.IntN(100))
			to := from + Time(random.IntN(20))
			gaps = gaps.With(Gap{from, to})
			for at := from; at < to; at++ {
				skipped[at] = true
			}
		}
		start, d := Time(random.IntN(120)), time.Duration(1+random.IntN(50))

		want := start
		for left := d; left > 0 || skipped[want]; want++ {
			if !skipped[want] {
				left--
			}
		}
		if got := gaps.After(start, d); got != want {
			t.Fatalf("%d after %d with the gaps %v: got %d, want %d", d, start, gaps, got, want)
		}
	}
	if got := (Gaps{{5, 9}}).After(1, math.MaxInt64); got != Never {
		t.Errorf("got %d for the longest duration, want Never", got)
	}
}

func TestFullListOfGapsOnlyDelaysAndStillLetsDataExpire(t *testing.T) {
	const day, awake, days = 24, 8, 10 * gapsMax
	var bounded, exact Gaps
	for n := range Time(days) {
		night := Gap{n*day + awake, (n + 1) * day}
		bounded = bounded.With(night)
		exact = append(exact, night)
	}
	if len(bounded) != gapsMax {
		t.Fatalf("got %d gaps, want %d", len(bounded), gapsMax)
	}

	const retention = 2 * gapsMax * awake
	now := exact.End()
	for start := range now {
		if bounded.After(start, retention) <= now && exact.After(start, retention) > now {
			t.Fatalf("data from %d has expired early", start)
		}
	}
	if end := bounded.After(0, retention); end > now {
		t.Errorf("the oldest data expires at %d, want it gone at %d", end, now)
	}
}

func TestDelayOfAFullListDoesNotGrowWithTheAgeOfTheDeployment(t *testing.T) {
	const day, awake, days, retention = 24, 8, 10 * 365, 30 * 24
	var bounded, exact Gaps
	for n := range Time(days) {
		night := Gap{n*day + awake, (n + 1) * day}
		bounded = bounded.With(night)
		exact = append(exact, night)
	}

	now := exact.End()
	for start := Time(0); start < now; start += awake / 2 {
		isGone := bounded.After(start, retention) <= now
		if !isGone && exact.After(start, retention*5/4) <= now {
			t.Fatalf("data from day %d of %d is kept a quarter beyond its retention", start/day, days)
		}
		if isGone && exact.After(start, retention) > now {
			t.Fatalf("data from day %d of %d has expired early", start/day, days)
		}
	}
}
