package shortage

import (
	"bytes"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: a Watch announces each shortage and its end. Method: a fake process in virtual time.

const mebibyte = 1 << 20

// fakeProcess has a heap whose size a Watch only sees after a collection.
type fakeProcess struct {
	sync.Mutex
	bytesMax, below     int64
	live, garbage, gaps int64
	seen                int64 // live at the last collection
	announced           []bool
}

func (p *fakeProcess) with(f func()) { p.Lock(); defer p.Unlock(); f() }

func (p *fakeProcess) limit() (l Limit) {
	p.with(func() { l = Limit{p.bytesMax, "test"} })
	return l
}

func (p *fakeProcess) measure() (u usage) {
	p.with(func() {
		u = usage{used: p.seen, fresh: max(p.live-p.seen, 0) + p.garbage}
		u.held = u.used + u.fresh + p.gaps
	})
	return u
}

func (p *fakeProcess) collect()              { p.with(func() { p.seen, p.garbage = p.live, 0 }) }
func (p *fakeProcess) keepBelow(bytes int64) { p.with(func() { p.below = bytes }) }
func (p *fakeProcess) announce(short bool) {
	p.with(func() { p.announced = append(p.announced, short) })
}

func TestWatchAnnouncesShortagesAndTheirEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p := &fakeProcess{bytesMax: 100 * mebibyte}
		w := start(p, func() {}, slog.New(slog.NewTextHandler(&log, nil)))
		stop := w.Listen(p.announce)
		for _, step := range []struct {
			name   string
			change func()
			wait   time.Duration
			want   []bool
		}{
			{"garbage", func() { p.live, p.seen, p.garbage = 59*mebibyte, 59*mebibyte, 20*mebibyte }, time.Minute, nil},
			{"60% in use", func() { p.live, p.seen = 60*mebibyte, 60*mebibyte }, 11 * time.Millisecond, []bool{true}},
			{"a small deletion", func() { p.live = 56 * mebibyte }, 4 * time.Second, []bool{true}},
			{"a deletion, and no request after it", func() { p.live = 54 * mebibyte }, time.Second, []bool{false}},
			{"gaps", func() { p.gaps = 37 * mebibyte }, time.Second, []bool{true}},
			{"a higher limit", func() { p.bytesMax = 200 * mebibyte }, limitPause, []bool{true, false}},
			{"the listener has left", func() { stop(); p.live, p.seen = 150*mebibyte, 150*mebibyte }, time.Second, nil},
		} {
			p.with(step.change)
			<-time.After(step.wait)
			synctest.Wait()
			p.with(func() {
				if got := slices.Compact(p.announced); !slices.Equal(got, step.want) {
					t.Errorf("%s: got announcements %v, want %v", step.name, got, step.want)
				}
				p.announced = nil
			})
		}
		w.Close()
		if begun, ended := strings.Count(log.String(), "short of memory"), strings.Count(log.String(), "free again"); begun != 3 || ended != 2 {
			t.Errorf("got the log\n%s\nwant 3 shortages and 2 ends", &log)
		}
		if p.below != 160*mebibyte {
			t.Errorf("got %d as the limit of the collector, want 80%% of 200 MiB", p.below)
		}
	})
}

func TestShortageLastsOnlyWhileItsCauseDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProcess{bytesMax: 100 * mebibyte}
		w := start(p, func() {}, slog.New(slog.DiscardHandler))
		defer w.Close()
		for _, step := range []struct {
			name  string
			live  int64
			wait  time.Duration
			short bool
		}{
			{"a lasting cause", 61, time.Hour, true},
			{"just below the level", 59, lingerTime - time.Second, true},
			{"another peak", 61, time.Second, true},
			{"just below the level again", 59, lingerTime - time.Second, true},
			{"no further peak", 59, 2 * time.Second, false},
		} {
			p.with(func() { p.live, p.seen = step.live*mebibyte, step.live*mebibyte })
			<-time.After(step.wait)
			synctest.Wait()
			if got := w.Status().Short; got != step.short {
				t.Errorf("%s: got short %v, want %v", step.name, got, step.short)
			}
		}
	})
}

func TestListenerKnowsAtOnceThatRecoveryHasFilledTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProcess{bytesMax: 100 * mebibyte}
		w := start(p, func() {}, slog.New(slog.DiscardHandler))
		defer w.Close()
		p.with(func() { p.live = 65 * mebibyte }) // no collection has seen it
		if w.Listen(p.announce)(); !slices.Equal(p.announced, []bool{true}) {
			t.Errorf("got announcements %v, want the shortage", p.announced)
		}
	})
}

func TestWatchesShareTheCollectorAndRestoreItsLimit(t *testing.T) {
	const own = 200 * mebibyte
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(own))
	logger := slog.New(slog.DiscardHandler)
	first, second := Start(0, logger), Start(0, logger)
	first.Close()
	if s := second.Status(); s.Limit != (Limit{own, "GOMEMLIMIT"}) || s.Used <= 0 || s.Short || debug.SetMemoryLimit(-1) != own/100*80 {
		t.Errorf("got %+v and %d for the collector, want the limit of the program and 80%% of it", s, debug.SetMemoryLimit(-1))
	}
	second.Close()
	if Start(-1, logger) != nil || debug.SetMemoryLimit(-1) != own {
		t.Errorf("got %d for the collector, want %d and no Watch", debug.SetMemoryLimit(-1), own)
	}
}

func TestMeasureSeesThePresentAndCollectsOnlyNearAShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProcess{bytesMax: 100 * mebibyte}
		w := start(p, func() {}, slog.New(slog.DiscardHandler))
		defer w.Close()
		for _, step := range []struct {
			name          string
			live, garbage int64
			short         bool
			collections   int64
		}{
			{"far from the level", 30, 20, false, 0},
			{"garbage above the level", 30, 40, false, 1},
			{"growth that no collection has seen", 65, 0, true, 2},
			{"a deletion", 10, 0, false, 3},
		} {
			p.with(func() { p.live, p.garbage = step.live*mebibyte, step.garbage*mebibyte })
			if s := w.Measure(); s.Short != step.short || s != w.Status() || w.collections.Load() != step.collections {
				t.Errorf("%s: got %+v after %d collections, want short %v after %d", step.name, s, w.collections.Load(), step.short, step.collections)
			}
		}
	})
}
