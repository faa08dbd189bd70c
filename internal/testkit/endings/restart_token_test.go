//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a repair gives the failed step its old Attempt.ID, unless the partner has answered or a compensation covers it.

var (
	chargeCard  = holdfast.NewActivity[string, void]("charge-card")
	errHungUp   = errors.New("connection reset")
	twoAttempts = holdfast.Retry{Attempts: 2}
	repairing   = holdfast.RestartOptions{From: holdfast.FailedStep}
)

// provider returns an activity that charges once for each ID, and then fails with an error until a time.
func (s *site) provider(err error, mended time.Time) func(context.Context, string) (void, error) {
	var seen sync.Map
	return func(ctx context.Context, item string) (void, error) {
		if _, again := seen.LoadOrStore(holdfast.AttemptFrom(ctx).ID, true); !again {
			s.effect(item)
		}
		if time.Now().Before(mended) {
			return void{}, err
		}
		return void{}, nil
	}
}

func TestRepairKeepsTheIDOfTheFailedStep(t *testing.T) {
	for name, c := range map[string]struct {
		err     error
		options []holdfast.ActivityOption
		prepare func(flow)
		force   bool
		want    string
	}{
		"plain error":  {err: errHungUp, want: "charge"},
		"local":        {err: errHungUp, options: []holdfast.ActivityOption{holdfast.Local()}, want: "charge"},
		"worker":       {err: errHungUp, options: []holdfast.ActivityOption{holdfast.Pool(pool)}, want: "charge"},
		"unavailable":  {err: holdfast.ErrUnavailable, force: true, want: "charge"},
		"cleanup":      {err: errHungUp, prepare: func(ctx flow) { ctx.Cleanup(noting("tidy", 0)) }, want: "charge, tidy, tidy, tidy"},
		"declined":     {err: errRefused, want: "charge, charge, charge"},
		"compensation": {err: errHungUp, prepare: func(ctx flow) { ctx.OnFailure(noting("refund", 0)) }, want: "charge, refund, charge, refund, charge"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(chargeCard.Handle(s.provider(c.err, time.Now().Add(90*time.Minute)), append(c.options, twoAttempts)...),
					order.Handle(func(ctx flow, _ void) (void, error) {
						if c.prepare != nil {
							c.prepare(ctx)
						}
						return chargeCard.Call(ctx, "charge")
					}))
				s.submit(order, "1", 0)
				if name == "worker" {
					s.startWorker()
				}

				for range 2 { // the first repair fails again
					time.Sleep(time.Hour)
					s.wantStatus(order, "1", "failed")
					if name != "worker" {
						s.crash()
					}
					s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{From: holdfast.FailedStep, Force: c.force}))
				}

				s.wantEffects(c.want)
				s.wantStatus(order, "1", "completed")
			})
		})
	}
}

func TestRestartBeforeAPlainErrorNeedsForceAndGivesANewID(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(chargeCard.Handle(s.provider(errHungUp, time.Now().Add(time.Minute)), twoAttempts),
			order.Handle(func(ctx flow, _ void) (void, error) {
				_ = ctx.Sleep(time.Second)
				return chargeCard.Call(ctx, "charge")
			}))
		s.submit(order, "1", time.Hour)

		for from := range uint64(2) {
			s.wantRefusal(holdfast.RestartOptions{From: from}, "step 2 (activity charge-card) may have taken effect before its error")
		}
		s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{From: 1, Force: true}))
		s.wantEffects("charge, charge")
	})
}

func TestParallelStepsKeepTheirIDsAtOtherNumbers(t *testing.T) {
	inSite(t, func(s *site) {
		mended := time.Now().Add(time.Minute)
		s.serve(chargeCard.Handle(s.provider(errHungUp, mended), twoAttempts),
			order.Handle(func(ctx flow, _ void) (void, error) {
				items := []string{"a", "b", "c"}
				if time.Now().After(mended) { // stands for a deployment
					items = []string{"c", "new", "a", "b"}
				}
				var futures []*holdfast.Future[void]
				for _, item := range items {
					futures = append(futures, holdfast.Go(ctx, func(ctx flow) (void, error) { return chargeCard.Call(ctx, item) }))
				}
				var err error
				for _, f := range futures {
					err = errors.Join(err, errorOf(f.Await(ctx)))
				}
				return void{}, err
			}))
		s.submit(order, "1", time.Hour)

		s.must(order.RestartWith(s.c, "1", repairing))
		time.Sleep(time.Minute)

		s.wantStatus(order, "1", "completed")
		if got := fmt.Sprint(s.count("a"), s.count("b"), s.count("c"), s.count("new")); got != "1 1 1 1" {
			s.Errorf("got the charges %s, want one for each item", got)
		}
	})
}

func TestRepairAsksAgainAfterAStoredRefusal(t *testing.T) {
	stock := holdfast.NewEntity[int]("stock")
	take := holdfast.NewUpdate[void, void](stock, "take")
	inSite(t, func(s *site) {
		mended := time.Now().Add(time.Minute)
		s.serve(order.Handle(callBook),
			take.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (void, error) {
				if ctx.Now().Before(mended) {
					return void{}, holdfast.ErrResourceExhausted
				}
				return void{}, nil
			}),
			book.Handle(func(ctx context.Context, _ void) (string, error) {
				return "", errorOf(take.Call(holdfast.ClientFrom(ctx), "s", void{}))
			}, twoAttempts))
		s.submit(order, "1", time.Hour)

		s.must(order.RestartWith(s.c, "1", repairing))
		time.Sleep(time.Minute)
		s.wantStatus(order, "1", "completed")
	})
}
