//go:build integration

package endings

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: no restart repeats an effect that may stand without force, and one that repeats none needs no force.

// wantRefusal checks that a restart of order/1 is refused with some reasons.
func (s *site) wantRefusal(o holdfast.RestartOptions, reasons ...string) {
	s.Helper()
	err := order.RestartWith(s.c, "1", o)
	for _, reason := range reasons {
		if !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), reason) {
			s.Errorf("%+v: got %v, want a conflict with %q", o, err, reason)
		}
	}
}

func chargeAndFail(ctx flow, _ void) (void, error) {
	if _, err := note.Call(ctx, "charge"); err != nil {
		return void{}, err
	}
	return void{}, errorOf(refuse.Call(ctx, 0))
}

func TestRestartRepeatsAChargeOnlyByForce(t *testing.T) {
	const reason = "step 1 (activity note) has succeeded, and would run again"
	inSite(t, func(s *site) {
		s.serve(order.Handle(chargeAndFail))
		s.submit(order, "1", time.Minute)
		s.crash()

		s.wantRefusal(holdfast.RestartOptions{}, reason, "--from failed")
		s.wantRefusal(holdfast.RestartOptions{From: 1}, reason)
		for _, query := range []string{"", "&dry_run=true"} {
			if got := s.post("/v1/bulk/workflows/restart?is=failed&until=0s" + query); !strings.Contains(got, `"failed":1`) || !strings.Contains(got, reason) {
				s.Errorf("in bulk%s: got %s, want the refusal", query, got)
			}
		}
		s.must(order.RestartFrom(s.c, "1", 2))
		s.wantEffects("charge")

		s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{Force: true}))
		s.wantEffects("charge, charge")
	})
}

func TestRestartOfARunWithoutEffectsNeedsNoForce(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			_ = ctx.Sleep(time.Second)
			return void{}, errorOf(refuse.Call(ctx, 0))
		}))
		s.submit(order, "1", time.Minute)
		s.must(order.Restart(s.c, "1"))
	})
}

func TestRefusalListsAllItsReasons(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx, "label") }),
			order.Handle(func(ctx flow, _ void) (void, error) {
				_, _ = note.Call(ctx, "reserve")
				ctx.OnFailure(noting("release", 0))
				_, _ = child.Call(ctx, "", void{})
				return chargeAndFail(ctx, void{})
			}))
		s.submit(order, "1", time.Minute)

		s.wantRefusal(holdfast.RestartOptions{}, "step 1 (activity note) has succeeded, and would run again, but a compensation may have undone it")
		s.wantRefusal(holdfast.RestartOptions{From: 2}, "a compensation may have undone step 1", "step 3 (activity note) has succeeded",
			"step 1 (activity note) of child/")
		s.wantEffects("reserve, label, charge, release")
	})
}

func TestChildThatKeepsItsResultIsNoRepeat(t *testing.T) {
	for id, needsForce := range map[string]bool{"fixed": false, "": true} {
		inSite(t, func(s *site) {
			s.serve(child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx, "charge") }),
				order.Handle(func(ctx flow, _ void) (void, error) {
					return void{}, errors.Join(errorOf(child.Call(ctx, id, void{})), errRefused)
				}))
			s.submit(order, "1", time.Minute)

			if err := order.Restart(s.c, "1"); errors.Is(err, holdfast.ErrConflict) != needsForce || !needsForce && err != nil {
				s.Errorf("child %q: got %v, want a refusal: %t", id, err, needsForce)
			}
			s.wantEffects("charge")
		})
	}
}

func TestParentOfARepairedChildNeedsNoForce(t *testing.T) {
	inSite(t, func(s *site) {
		mended := time.Now().Add(time.Minute)
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) { return child.Call(ctx, "c", void{}) }),
			child.Handle(func(ctx flow, in void) (void, error) {
				_, _ = note.Call(ctx, "charge")
				return holdfast.Step(ctx, "ship", failingUntil(mended))
			}))
		s.submit(order, "1", time.Hour)

		s.wantRefusal(holdfast.RestartOptions{From: holdfast.FailedStep}, "restart the child first")
		s.wantRefusal(holdfast.RestartOptions{From: holdfast.FailedStep, RestartChildren: true}, "step 1 (activity note) of child/c has succeeded")
		for _, query := range []string{"&dry_run=true", ""} {
			if got := s.post("/v1/bulk/workflows/restart?is=failed&until=0s&from=failed" + query); !strings.Contains(got, `"failed":0`) {
				s.Errorf("in bulk%s: got %s, want no refusal", query, got)
			}
		}
		s.wantEffects("charge")
		s.wantStatus(order, "1", "completed")
	})
}

// failingUntil returns a step that is refused before a time.
func failingUntil(mended time.Time) func(context.Context) (void, error) {
	return func(context.Context) (void, error) {
		if time.Now().Before(mended) {
			return void{}, errRefused
		}
		return void{}, nil
	}
}
