package shortage

import (
	"testing"
	"testing/synctest"
)

// No time passes in these tests, so each look is one that a value has caused.

func TestNotedValuesRevealAShortageWithinASixteenthOfTheLimit(t *testing.T) {
	for name, note := range map[string]func(*Watch, int){"blocking": (*Watch).Note, "without a wait": (*Watch).NoteWithoutWait} {
		withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
			var live int64
			for ; !w.Status().Short && live < 100*mebibyte; synctest.Wait() {
				live += costFactor * (mebibyte / 4)
				p.with(func() { p.live = live })
				note(w, mebibyte/4)
			}
			if live < 60*mebibyte || live > 67*mebibyte {
				t.Errorf("%s: got a shortage at %d MiB, want one from 60 to 67", name, live/mebibyte)
			}
		})
	}
}

func TestGarbageOfOtherWorkCausesNoCollection(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 40)
		p.with(func() { p.garbage = 35 * mebibyte })
		w.Note(2 * mebibyte)
		if got := w.collections.Load(); got != 0 {
			t.Errorf("got %d collections, want none", got)
		}

		p.with(func() { p.garbage = 45 * mebibyte })
		w.Note(2 * mebibyte)
		if got := w.collections.Load(); got != 1 || w.Status().Short {
			t.Errorf("beyond the goal of the collector, got %d collections and %+v, want one and no shortage", got, w.Status())
		}
	})
}

func TestNotedValuesRevealALowerLimit(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 50)
		p.with(func() { p.bytesMax = 80 * mebibyte })
		w.Note(2 * mebibyte)
		if s := w.Status(); !s.Short || p.below != s.Limit.part(collectPercent) {
			t.Errorf("got %+v and %d for the collector, want a shortage and 80%% of 80 MiB", s, p.below)
		}
	})
}

func TestGoalOfTheCollectorFallsOnlyForPagesThatAResourceLimitCounts(t *testing.T) {
	for _, c := range []struct {
		source       string
		foreign      bool
		mapped, want int64
	}{{"cgroup", true, 900, 800}, {sourceData, false, 700, 800}, {sourceData, false, 850, 750}, {sourceAddresses, false, 990, 650}, {sourceData, true, 100, 650}} {
		if got := (Limit{1000, c.source}).collectorGoal(usage{mapped: c.mapped}, c.foreign); got != c.want {
			t.Errorf("%s with %d mapped: got %d, want %d", c.source, c.mapped, got, c.want)
		}
	}
}
