//go:build integration

package endings

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
)

// Goal: the books also balance for the children that a restart cannot read, because they are too old or too new.
// Method: as in restart_children_test.go.

func TestRestartReachesThePaymentOfAnExpiredChild(t *testing.T) {
	for _, id := range []string{"1", ""} {
		for answer, effects := range map[holdfast.RestartOptions]string{keeping: "ship", repeating: "charge, ship"} {
			inShop(t, func(s *shop) {
				s.serve(batch.Handle(does(refunds, calls(order, "1"), s.ships)), order.Handle(does(calls(child, id))),
					child.Handle(does(pays, pays)).Retain(time.Minute), paying.Handle(charges))
				s.failOnce(batch)
				time.Sleep(time.Hour)
				s.wantQuestion(batch, anew, "child/")
				s.restart(batch, answer)
				s.wantEffects("charge, refund, " + effects)
			})
		}
	}
}

func TestRestartAsksAboutAnExpiredChildThatMayHaveRefunded(t *testing.T) {
	for _, call := range []statement{calls(order, "1"), func(ctx flow) error { return errorOf(order.Tail(ctx, "1", void{})) }} {
		inShop(t, func(s *shop) {
			s.serve(batch.Handle(does(call)), order.Handle(does(refunds, pays, s.ships)).Retain(time.Minute), paying.Handle(charges))
			s.failOnce(batch)
			time.Sleep(time.Hour)
			s.wantQuestion(batch, anew, "order/1 (it has expired")
			s.restart(batch, repeating)
			s.wantEffects("charge, refund, charge, ship")
		})
	}
}

// paysInFirstPass is a function of child with two passes that have the same input.
func paysInFirstPass() function {
	var second atomic.Bool
	return func(ctx flow, _ void) (void, error) {
		isFirst := needs(&second)(ctx) != nil
		second.Store(isFirst)
		if !isFirst {
			return void{}, nil
		}
		if err := calls(paying, ctx.ID())(ctx); err != nil {
			return void{}, err
		}
		return child.Tail(ctx, ctx.ID(), void{})
	}
}

func TestRestartReachesThePaymentOfAnEarlierPass(t *testing.T) {
	inShop(t, func(s *shop) {
		s.serve(order.Handle(does(refunds, calls(child, "1"), s.ships)), child.Handle(paysInFirstPass()), paying.Handle(charges))
		s.submit(order, "1", time.Minute)
		s.wantQuestion(order, anew, "child/1 (its journal")
		s.restart(order, repeating)
		s.mended.Store(true)
		s.restart(order, repeating)
		s.wantEffects("charge, refund, charge, refund, charge, ship")
	})
}

func TestSecondRestartKeepsALoopThatOnlyTheFirstHadToRepeat(t *testing.T) {
	inShop(t, func(s *shop) {
		first := does(refunds, calls(child, "1"), s.ships)
		later := does(calls(child, "1"), noting("check", 0), refunds, calls(child, "2"), func(flow) error { return errRefused })
		s.serve(batch.Handle(does(calls(order, "1"))), child.Handle(paysInFirstPass()), paying.Handle(charges),
			order.Handle(func(ctx flow, _ void) (void, error) {
				if needs(&s.mended)(ctx) != nil {
					return first(ctx, void{})
				}
				return later(ctx, void{})
			}))
		s.failOnce(batch)
		for range 2 {
			s.restart(batch, holdfast.RestartOptions{Force: true, RestartChildren: true, CompletedChildren: holdfast.RepeatCompleted})
		}
		s.wantEffects("charge, refund, charge, check, charge, refund, check, charge, refund")
	})
}

func TestRefundThatARestartCausesRunsAgainAtTheNextFailure(t *testing.T) {
	for name, c := range map[string]struct {
		id      string
		refund  statement
		options holdfast.RestartOptions
	}{
		"child":        {"1", noting("refund", 0), anew},
		"answer":       {"1", noting("refund", 0), keeping},
		"generated id": {"", noting("refund", 0), anew},
		"grandchild":   {"1", pays, anew},
		"tail call":    {"1", func(ctx flow) error { return errorOf(paying.Tail(ctx, "1", void{})) }, anew},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				undo := onFailure(calls(child, "1"))
				s.serve(batch.Handle(does(calls(order, c.id))), child.Handle(does(c.refund)), paying.Handle(does(noting("refund", 0))),
					order.Handle(does(undo, undo, noting("charge", time.Second), noting("pack", time.Minute), s.ships)))
				s.submit(batch, "1", 10*time.Second)
				s.restart(batch, c.options)
				s.crash()
				s.wantEffects("charge, refund, charge, pack, refund")
			})
		})
	}
}

func TestRestartOfABusyRunSucceeds(t *testing.T) {
	const count = 300
	inShop(t, func(s *shop) {
		var slow atomic.Bool
		s.wrap = func(h host.Host) host.Host { return slowHost{h, &slow} }
		callsAll := func(ctx flow) error {
			for n := range count {
				child.Start(ctx, fmt.Sprint(n), void{})
				if err := ctx.Sleep(syncTime / 4); err != nil {
					return err
				}
			}
			return noting("done", time.Minute)(ctx)
		}
		s.serve(batch.Handle(does(callsAll)), child.Handle(does()))
		s.submit(batch, "1", syncTime)
		slow.Store(true)
		time.Sleep(syncTime)
		err := batch.RestartWith(s.c, "1", anew)
		slow.Store(false)
		s.must(err)
		time.Sleep(count * syncTime)
		s.wantEffects("done")
	})
}

func TestVerdictReachesALaterPassOfABusyChild(t *testing.T) {
	inShop(t, func(s *shop) {
		var slow atomic.Bool
		s.wrap = func(h host.Host) host.Host { return slowHost{h, &slow} }
		waits := func(ctx flow) error { return ctx.Sleep(syncTime / 4) }
		loops := func(ctx flow) error { return errorOf(order.Tail(ctx, "1", void{})) }
		s.serve(batch.Handle(does(calls(order, "1"))), order.Handle(does(onFailure(calls(child, "1")), waits, loops)), child.Handle(does(noting("refund", 0))))
		slow.Store(true)
		s.submit(batch, "1", 10*syncTime)
		s.restart(batch, anew)
		slow.Store(false)
		s.post("/v1/workflows/batch/1/cancel")
		s.wantEffects("refund, refund")
	})
}
