package workflow_test

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// longRig runs workflows that receive signals of 64 KiB, in a cache of 1 MiB. Long runs have 4 MiB more.
type longRig struct {
	*served
	engine *workflowtest.Engine
	steps  int // that the function has passed, also in replays
	log    strings.Builder
}

func newLongRig(t *testing.T) *longRig {
	r := new(longRig)
	r.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		for {
			get(x, x.Receive("next"))
			r.steps++
		}
	})
	logger := slog.New(slog.NewTextHandler(&r.log, nil))
	r.runtime = workflow.New(workflow.Config{Logger: func(context.Context) *slog.Logger { return logger }, Unwind: r.unwinding.Go})
	r.runtime.Bound(1 << 20)
	r.engine = r.served.engine()
	return r
}

// advance starts runs, and lets them take steps in turn.
func (r *longRig) advance(runs, steps int) {
	var all []*workflowtest.Instance
	for n := range runs {
		all = append(all, r.engine.Start("w", "long-"+strconv.Itoa(n), ""))
	}
	for range steps {
		for _, i := range all {
			r.engine.Signal(i, "next", strings.Repeat("x", 64<<10))
			r.engine.Run()
		}
	}
}

// TestBusyRunsBeyondTheCacheReplayNoStep has one run that is larger than the cache, and two that are so only together.
func TestBusyRunsBeyondTheCacheReplayNoStep(t *testing.T) {
	for runs, steps := range map[int]int{1: 56, 2: 14} {
		r := newLongRig(t)
		r.advance(runs, steps)
		if r.steps != runs*steps || r.log.Len() > 0 {
			t.Errorf("%d runs: got %d steps and the log %q, want %d and none", runs, r.steps, r.log.String(), runs*steps)
		}
	}
}

func TestRunThatReplaysEachStepIsNamedOnce(t *testing.T) {
	for runs, steps := range map[int]int{1: 68, 2: 36} {
		r := newLongRig(t)
		r.advance(runs, steps)
		log := r.log.String()
		if strings.Count(log, "WARN") != 1 || !strings.Contains(log, "key=long-") || !strings.Contains(log, "Tail") {
			t.Errorf("%d runs: got the log %q, want one warning with a run and Tail", runs, log)
		}
		if bytes := r.runtime.Stats().HotBytes; bytes > 4<<20 {
			t.Errorf("%d runs: got %d bytes in the cache, want at most 4 MiB", runs, bytes)
		}
	}
}

func TestIdleLongRunGivesItsRoomBack(t *testing.T) {
	r := newLongRig(t)
	r.advance(1, 32)
	r.engine.Start("w", "short", "")
	r.engine.Run()
	busy := r.runtime.Stats().Hot
	r.engine.Now += 2 * 60e9
	r.engine.Start("w", "later", "")
	r.engine.Run()
	if s := r.runtime.Stats(); busy != 2 || s.Hot != 2 || s.HotBytes > 1<<20 || r.log.Len() > 0 {
		t.Errorf("got %d runs, then %+v, and the log %q; want the long run kept at first, and then only the short ones", busy, s, r.log.String())
	}
}

func TestEvictionOfIdleRunsSparesBusyOnes(t *testing.T) {
	for _, signalBytes := range []int{1, 64 << 10} {
		r := newLongRig(t)
		r.advance(1, 16)
		r.engine.Start("w", "short", "")
		busy := r.engine.Start("w", "busy", "")
		for range 16 {
			r.engine.Signal(busy, "next", strings.Repeat("x", signalBytes))
			r.engine.Run()
			r.runtime.EvictIdle()
		}
		if s := r.runtime.Stats(); s.Hot != 1 || s.Evicted != 2 || r.steps != 32 {
			t.Errorf("signals of %d bytes: got %+v and %d steps, want only the busy run, and 32 steps", signalBytes, s, r.steps)
		}
		r.runtime.EvictIdle()
		if s := r.runtime.Stats(); s.Hot != 0 || s.HotBytes != 0 {
			t.Errorf("signals of %d bytes: got %+v, want an empty cache", signalBytes, s)
		}
		r.engine.Signal(busy, "next", "")
		r.engine.Run()
		if r.steps != 32+17 {
			t.Errorf("signals of %d bytes: got %d more steps, want a replay of 16 and a new one", signalBytes, r.steps-32)
		}
	}
}
