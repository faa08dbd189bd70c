//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a restart repeats exactly the completed children that were undone, and asks if it cannot tell.
// Method: the partner lists the effects of an order, whose child "1" of payment charges.

var (
	batch  = holdfast.NewWorkflow[void, void]("batch")
	paying = holdfast.NewWorkflow[void, void]("payment")

	anew      = holdfast.RestartOptions{Force: true}
	forced    = holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}
	renewing  = holdfast.RestartOptions{Force: true, RestartChildren: true}
	keeping   = holdfast.RestartOptions{Force: true, CompletedChildren: holdfast.KeepCompleted}
	repeating = holdfast.RestartOptions{Force: true, CompletedChildren: holdfast.RepeatCompleted}
)

type statement = func(flow) error

// shop is a site whose shipping fails until it is mended.
type shop struct {
	*site
	mended atomic.Bool
}

func inShop(t *testing.T, test func(s *shop)) {
	t.Helper()
	inSite(t, func(s *site) { test(&shop{site: s}) })
}

func does(statements ...statement) function {
	return func(ctx flow, _ void) (void, error) {
		for _, next := range statements {
			if err := next(ctx); err != nil {
				return void{}, err
			}
		}
		return void{}, nil
	}
}

func calls(w holdfast.Workflow[void, void], id string) statement {
	return func(ctx flow) error { return errorOf(w.Call(ctx, id, void{})) }
}

func onFailure(undo statement) statement {
	return func(ctx flow) error {
		ctx.OnFailure(undo)
		return nil
	}
}

func tidies(ctx flow) error {
	ctx.Cleanup(noting("tidy", 0))
	return nil
}

var (
	pays    = calls(paying, "1")
	refunds = onFailure(noting("refund", 0))
	charges = does(noting("charge", time.Second))
)

// needs fails while a condition is false.
func needs(condition *atomic.Bool) statement {
	return func(ctx flow) error {
		met, err := holdfast.Step(ctx, "look", func(context.Context) (bool, error) { return condition.Load(), nil })
		if err != nil || met {
			return err
		}
		return errRefused
	}
}

func (s *shop) ships(ctx flow) error {
	return errorOf(holdfast.Step(ctx, "ship", func(context.Context) (void, error) {
		if !s.mended.Load() {
			return void{}, errRefused
		}
		s.effect("ship")
		return void{}, nil
	}))
}

// failOnce lets run "1" of a workflow fail, and mends the shipping.
func (s *shop) failOnce(w holdfast.Workflow[void, void]) {
	s.Helper()
	s.submit(w, "1", 10*time.Second)
	s.wantStatus(w, "1", "failed")
	s.mended.Store(true)
}

func (s *shop) restart(w holdfast.Workflow[void, void], o holdfast.RestartOptions) {
	s.Helper()
	s.must(w.RestartWith(s.c, "1", o))
	time.Sleep(10 * time.Second)
}

func (s *shop) wantQuestion(w holdfast.Workflow[void, void], o holdfast.RestartOptions, about string) {
	s.Helper()
	if err := w.RestartWith(s.c, "1", o); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), "decide about the child "+about) {
		s.Fatalf("got %v, want a question about %s", err, about)
	}
}

func TestRestartRepeatsAPaymentThatAChildHasRefunded(t *testing.T) {
	for name, c := range map[string]struct {
		call    statement
		options holdfast.RestartOptions
	}{
		"fixed id":     {calls(order, "1"), renewing},
		"generated id": {calls(order, ""), forced},
		"NewID":        {func(ctx flow) error { return calls(order, "o-"+ctx.NewID())(ctx) }, anew},
		"Rand":         {func(ctx flow) error { return calls(order, fmt.Sprint(ctx.Rand().Uint64()))(ctx) }, anew},
		"tail call":    {func(ctx flow) error { return errorOf(order.Tail(ctx, "1", void{})) }, renewing},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				s.serve(batch.Handle(does(c.call)), order.Handle(does(refunds, pays, s.ships)), paying.Handle(charges))
				s.submit(batch, "1", time.Minute)
				s.restart(batch, c.options)
				s.mended.Store(true)
				s.must(batch.RestartWith(s.c, "1", c.options))
				s.wantEffects("charge, refund, charge, refund, charge, ship")
				s.wantStatus(batch, "1", "completed")
			})
		})
	}
}

func TestRestartAsksAboutAChildThatMayHaveBeenUndone(t *testing.T) {
	fails := func(flow) error { return errRefused }
	for name, c := range map[string]struct {
		first         statement
		tombstones    bool
		before, after string
	}{
		"cleanup":                {tidies, false, "charge, tidy, ", ", tidy"},
		"cleanup and tombstones": {tidies, true, "charge, tidy, ", ", tidy"},
		"refund and tombstones":  {refunds, true, "charge, refund, ", ""},
		"failed refund":          {onFailure(func(ctx flow) error { return errorOf(refuse.Call(ctx, 0)) }), false, "charge, ", ""},
		"failed code of a refund": {
			onFailure(func(ctx flow) error { return errorOf(does(noting("ask", 0), fails)(ctx, void{})) }), false, "charge, ask, ", "",
		},
	} {
		for answer, effects := range map[holdfast.RestartOptions]string{keeping: "ship", repeating: "charge, ship"} {
			t.Run(name+"/"+string(answer.CompletedChildren), func(t *testing.T) {
				inShop(t, func(s *shop) {
					binding := paying.Handle(charges)
					if c.tombstones {
						binding = binding.Tombstones()
					}
					s.serve(order.Handle(does(c.first, pays, s.ships)), binding)
					s.failOnce(order)
					s.wantQuestion(order, anew, "payment/1")
					s.wantQuestion(order, holdfast.RestartOptions{From: 1, Force: true}, "payment/1")
					s.restart(order, answer)
					s.wantEffects(c.before + effects + c.after)
					if runs, err := order.Runs(s.c, "1"); err != nil || len(runs) != 2 || runs[1].Restart != answer {
						s.Errorf("got the runs %+v and %v, want a second one with %+v", runs, err, answer)
					}
				})
			})
		}
	}
}

func TestAnswerChangesNoCertainDecision(t *testing.T) {
	for _, answer := range []holdfast.RestartOptions{anew, keeping, repeating} {
		inShop(t, func(s *shop) {
			s.serve(order.Handle(does(calls(child, "1"), pays, refunds, tidies, s.ships)), child.Handle(does(noting("check", 0))), paying.Handle(charges))
			s.failOnce(order)
			s.restart(order, answer)
			s.wantEffects("check, charge, refund, tidy, charge, ship, tidy")
		})
	}
}

func TestRepairOfAChildAndThenItsParentChargesOnce(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(order.Handle(does(tidies, pays, calls(child, "1"))), child.Handle(does(s.ships)), paying.Handle(charges).Tombstones())
		s.failOnce(order)
		s.restart(child, forced)
		s.wantQuestion(order, forced, "payment/1")
		s.restart(order, holdfast.RestartOptions{From: holdfast.FailedStep, Force: true, CompletedChildren: holdfast.KeepCompleted})
		s.wantEffects("charge, tidy, ship, tidy")
		s.wantStatus(order, "1", "completed")
	})
}

func TestTwoRestartsRepeatASharedGrandchildOnceAtAnyTime(t *testing.T) {
	for _, pause := range []time.Duration{0, 65 * time.Second} {
		for _, first := range []holdfast.RestartOptions{repeating, keeping} {
			inShop(t, func(s *shop) {
				s.serve(batch.Handle(does(refunds, calls(order, "1"), calls(child, "1"), s.ships)),
					order.Handle(does(tidies, pays)), child.Handle(does(pays)), paying.Handle(charges))
				s.failOnce(batch)
				time.Sleep(pause)
				s.wantQuestion(order, anew, "payment/1")
				s.restart(order, first)
				if first == repeating {
					s.restart(batch, anew)
					s.wantEffects("charge, tidy, refund, charge, tidy, ship")
					return
				}
				s.wantQuestion(batch, anew, "order/1")
				s.restart(batch, repeating)
				s.wantEffects("charge, tidy, refund, tidy, charge, tidy, ship")
			})
		}
	}
}

func TestJoinedRunKeepsItsResult(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(order.Handle(does(refunds, pays, s.ships)), paying.Handle(charges))
		s.submit(paying, "1", 0)
		s.failOnce(order)
		s.restart(order, repeating)
		s.wantEffects("charge, refund, ship")
	})
}

func TestRestartAsksNothingAboutChildrenWithGeneratedIDs(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(order.Handle(does(tidies, calls(child, ""), s.ships)), paying.Handle(charges),
			child.Handle(does(func(ctx flow) error { return calls(paying, ctx.ID()+"-pay")(ctx) })))
		s.failOnce(order)
		s.restart(order, anew)
		s.wantEffects("charge, tidy, charge, ship, tidy")
	})
}

func TestSuccessorWithAGeneratedIDInheritsAKeptChild(t *testing.T) {
	inShop(t, func(s *shop) {
		var open atomic.Bool
		refundsLater := func(ctx flow) error { return errorOf(does(needs(&open), pays, refunds)(ctx, void{})) }
		s.serve(batch.Handle(does(calls(order, ""))), order.Handle(does(pays, refundsLater, s.ships)), paying.Handle(charges))
		s.submit(batch, "1", time.Minute)
		open.Store(true)
		s.restart(batch, anew)
		s.mended.Store(true)
		s.restart(batch, anew)
		s.wantEffects("charge, refund, charge, ship")
	})
}

func TestRestartRepeatsTheChildOfACompensationAndTheTargetOfATailCall(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(batch.Handle(does(onFailure(calls(child, "1")), calls(order, "1"), s.ships)), child.Handle(does(noting("refund", 0))),
			order.Handle(func(ctx flow, _ void) (void, error) { return paying.Tail(ctx, "1", void{}) }), paying.Handle(charges))
		s.submit(batch, "1", time.Minute)
		s.restart(batch, anew)
		s.restart(batch, anew)
		s.wantEffects("charge, refund, charge, refund, charge, refund")
	})
}

func TestVerdictOutlastsARunThatNeverReachesTheChild(t *testing.T) {
	inShop(t, func(s *shop) {
		var open atomic.Bool
		open.Store(true)
		s.serve(order.Handle(does(needs(&open), refunds, pays, s.ships)), paying.Handle(charges))
		s.failOnce(order)
		open.Store(false)
		s.restart(order, anew)
		s.crash()
		open.Store(true)
		s.restart(order, anew)
		s.wantEffects("charge, refund, charge, ship")
	})
}

func TestFailedChildThatARestartHasNotReadKeepsNoRefundedPayment(t *testing.T) {
	inShop(t, func(s *shop) {
		var open atomic.Bool
		open.Store(true)
		s.serve(batch.Handle(does(needs(&open), calls(order, "1"))), order.Handle(does(refunds, pays, s.ships)), paying.Handle(charges))
		s.failOnce(batch)
		open.Store(false)
		s.restart(batch, anew)
		open.Store(true)
		s.restart(batch, renewing)
		s.wantEffects("charge, refund")
		s.restart(batch, renewing)
		s.wantEffects("charge, refund, charge, ship")
	})
}

func TestRestartAsksAboutTheChildOfARunThatItWouldCancel(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(batch.Handle(does(calls(order, "1"))), order.Handle(does(refunds, pays, noting("ship", time.Minute))), paying.Handle(charges))
		s.submit(batch, "1", 10*time.Second)
		s.wantQuestion(batch, anew, "payment/1")
		s.restart(batch, repeating)
		s.wantEffects("charge, refund, charge, ship")
	})
}

func TestPaymentThatCompletesDuringARestartIsNotKeptAfterItsRefund(t *testing.T) {
	inShop(t, func(s *shop) {
		stubborn := func(ctx flow) error {
			ctx.Cleanup(noting("charge", 5*time.Second))
			return nil
		}
		s.serve(batch.Handle(does(calls(order, "1"))), order.Handle(does(refunds, pays, noting("ship", time.Minute))), paying.Handle(does(stubborn)))
		s.submit(batch, "1", time.Second)
		s.restart(batch, anew)
		s.wantEffects("charge, refund")
		if _, err := batch.Result(s.c, "1"); err == nil || !strings.Contains(err.Error(), "payment/1 has completed during the restart") {
			s.Errorf("got %v, want an error that names the payment", err)
		}
		s.restart(batch, anew)
		s.wantEffects("charge, refund, charge, ship")
	})
}

func TestRestartAsksAboutAChildWhoseOwnChildrenAreUnknown(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(order.Handle(does(refunds, pays, s.ships)), paying.Handle(charges).Retain(time.Minute))
		s.failOnce(order)
		time.Sleep(time.Hour)
		s.wantQuestion(order, anew, "payment/1 (it has expired")
		s.restart(order, repeating)
		s.wantEffects("charge, refund, charge, ship")
	})
	inShop(t, func(s *shop) {
		loop := holdfast.NewWorkflow[int, void]("loop")
		s.serve(order.Handle(does(refunds, func(ctx flow) error { return errorOf(loop.Call(ctx, "1", 1)) }, s.ships)),
			loop.Handle(func(ctx flow, left int) (void, error) {
				if left == 0 {
					return void{}, nil
				}
				return loop.Tail(ctx, ctx.ID(), left-1)
			}))
		s.failOnce(order)
		s.wantQuestion(order, anew, "loop/1 (its journal may lack earlier passes")
	})
}

func TestRestartRepeatsManyGrandchildrenUnderGeneratedIDs(t *testing.T) {
	const count = 1100
	inShop(t, func(s *shop) {
		paysAll := func(ctx flow) error {
			var all []*holdfast.Future[void]
			for n := range count {
				all = append(all, paying.Start(ctx, fmt.Sprint(n), void{}))
			}
			return errorOf(holdfast.All(ctx, all...))
		}
		s.serve(batch.Handle(does(refunds, calls(order, ""), s.ships)), order.Handle(does(calls(child, ""))), child.Handle(does(paysAll)), paying.Handle(charges))
		s.failOnce(batch)
		if got := s.post("/v1/workflows/batch/1/restart?dry_run=true"); !strings.Contains(got, `"more_completed_children":100`) {
			s.Errorf("got the dry run %.300s, want 100 children beyond its list", got)
		}
		s.restart(batch, anew)
		if got := s.count("charge"); got != 2*count {
			s.Errorf("got %d charges, want %d", got, 2*count)
		}
	})
}
