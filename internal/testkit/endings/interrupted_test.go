//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a crash or a termination during a Step has the consequences that it has for an activity.

func TestRestartKnowsOfAnInterruptedStep(t *testing.T) {
	for name, test := range map[string]struct {
		before              int // steps of a second
		sleep, crashAfter   time.Duration
		signals, needsForce bool
		local               bool // a fast check precedes the charge, and both have Local
	}{
		"the first step":        {crashAfter: time.Second, needsForce: true},
		"with a new input":      {crashAfter: time.Second, signals: true, needsForce: true},
		"a later step":          {before: 2, crashAfter: 3 * time.Second, needsForce: true},
		"a step after a sleep":  {sleep: time.Minute, crashAfter: 61 * time.Second, needsForce: true},
		"a crash in the sleep":  {sleep: time.Minute, crashAfter: time.Second},
		"a crash in other work": {before: 1, crashAfter: time.Second / 2},

		"after a fast first check": {local: true, crashAfter: time.Second, needsForce: true},
		"after a fast later check": {local: true, before: 2, crashAfter: 3 * time.Second, needsForce: true},
		"a crash before the check": {local: true, before: 1, crashAfter: time.Second / 2},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
					if err := errors.Join(s.steps(ctx, test.before), ctx.Sleep(test.sleep)); err != nil {
						return void{}, err
					}
					var options []holdfast.ActivityOption
					if test.local {
						options = append(options, holdfast.Local())
						if err := s.step(ctx, "", 0, options...); err != nil {
							return void{}, err
						}
					}
					return holdfast.Step(ctx, "charge", func(context.Context) (void, error) {
						time.Sleep(1500 * time.Millisecond)
						return void{}, errRefused
					}, options...)
				}))
				s.submit(order, "1", test.crashAfter)
				if test.signals {
					s.must(item.Submit(s.c, "1", 1))
				}
				s.crash()
				time.Sleep(time.Hour)
				s.wantStatus(order, "1", "failed")
				if err := order.RestartFrom(s.c, "1", holdfast.FailedStep); errors.Is(err, holdfast.ErrConflict) != test.needsForce {
					s.Errorf("got %v, want a refusal: %v", err, test.needsForce)
				}
				time.Sleep(time.Hour)
			})
		})
	}
}

func TestFirstStepKeepsItsTimeAfterACrash(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) { return void{}, s.step(ctx, ctx.Now().String(), time.Second) }))
		s.submit(order, "1", time.Second/2)
		s.crash()
		s.must(errorOf(order.Result(s.c, "1")))
		if len(s.effects) != 2 || s.effects[0] != s.effects[1] {
			s.Errorf("got %q, want the same key twice", s.effects)
		}
	})
}

func TestTerminatedRunRetriesNoStep(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			id := ctx.ID()
			return holdfast.Step(ctx, "try", func(ctx context.Context) (void, error) {
				time.Sleep(time.Second)
				s.effect(fmt.Sprint(id, ctx.Err() == nil))
				return void{}, holdfast.RetryAfter(errors.New("down"), time.Second)
			}, holdfast.Retry{Attempts: 3})
		}))
		for id, test := range map[string]struct {
			act  func(*holdfast.ClientContext, string) error
			want int
		}{"terminated": {order.Terminate, 1}, "restarted": {order.Restart, 1 + 3}, "cancelled": {order.Cancel, 3}, "paused": {order.Pause, 3}} {
			s.submit(order, id, time.Second/2)
			s.must(test.act(s.c, id))
			time.Sleep(time.Minute)
			if got := s.count(id + "true"); got != test.want {
				s.Errorf("%s: got %d attempts with a live context, want %d", id, got, test.want)
			}
		}
	})
}
