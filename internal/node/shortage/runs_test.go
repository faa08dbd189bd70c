package shortage

import (
	"log/slog"
	"testing"
	"testing/synctest"
)

func TestGrowingRunCountsItsComingBytesButNoGarbage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProcess{bytesMax: 100 * mebibyte}
		w := start(p, func() {}, slog.New(slog.DiscardHandler))
		defer w.Close()
		for _, c := range []struct {
			live, garbage, coming       int64
			short, announced, exhausted bool
		}{
			{live: 50, garbage: 45, coming: 5},
			{live: 50, coming: 15, short: true},
			{live: 70, garbage: 25, short: true, announced: true},
			{live: 73, short: true, announced: true, exhausted: true}, // the heap needs room for gaps and garbage
			{live: 86, short: true, announced: true, exhausted: true},
		} {
			p.with(func() { p.live, p.garbage = c.live*mebibyte, c.garbage*mebibyte })
			short, exhausted := w.IsShortWith(c.coming*mebibyte), w.IsExhausted()
			if short != c.short || w.Status().Short != c.announced || exhausted != c.exhausted {
				t.Errorf("got short %v, announced %v and exhausted %v, want %+v", short, w.Status().Short, exhausted, c)
			}
		}
	})
}

func TestAttemptsAreThoseOfTheLatestPool(t *testing.T) {
	var w Watch
	stopOld := w.CountAttempts(func() (int, int) { return 1, 2 })
	stopNew := w.CountAttempts(func() (int, int) { return 3, 4 })
	stopOld()
	if running, coming := w.Attempts(); running != 3 || coming != 4 {
		t.Errorf("got %d and %d, want 3 and 4", running, coming)
	}

	stopNew()
	if running, coming := w.Attempts(); running+coming != 0 {
		t.Errorf("without a pool: got %d and %d, want none", running, coming)
	}
}
