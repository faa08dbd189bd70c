//go:build integration

package endings

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a failed child with a generated ID is repaired through its parent, so that an order is paid and shipped once.

const (
	throughOrder = "repaired through order/1"
	restartAll   = "/v1/bulk/workflows/restart?is=failed&until=0s&from=failed"
)

var fromFailed = holdfast.RestartOptions{From: holdfast.FailedStep}

// stockroom ships once it has stock.
type stockroom struct {
	stocked atomic.Bool
	first   atomic.Pointer[string] // the ID of the first run that has asked
}

func (d *stockroom) ship(ctx flow, _ void) (void, error) {
	d.first.CompareAndSwap(nil, new(ctx.ID()))
	if err := errorOf(holdfast.Step(ctx, "reserve", d.reserve)); err != nil {
		return void{}, err
	}
	return note.Call(ctx, "ship")
}

func (d *stockroom) reserve(context.Context) (void, error) {
	if !d.stocked.Load() {
		return void{}, errRefused
	}
	return void{}, nil
}

// failOrder lets order/1 fail at a stockroom, which then gets stock. It returns the ID of the child that has failed.
func (s *site) failOrder(body function, parts ...holdfast.Part) string {
	d := &stockroom{}
	s.serve(append(parts, order.Handle(body), child.Handle(d.ship))...)
	s.submit(order, "1", time.Minute)
	s.crash()
	d.stocked.Store(true)
	return *d.first.Load()
}

func shipByChild(ctx flow, _ void) (void, error) { return child.Call(ctx, "", void{}) }

func chargeAndShipByChild(ctx flow, _ void) (void, error) {
	_, _ = note.Call(ctx, "charge")
	ctx.OnFailure(noting("refund", 0))
	return shipByChild(ctx, void{})
}

func (s *site) wantChildRefused(id string) {
	s.Helper()
	for _, o := range []holdfast.RestartOptions{{}, fromFailed} {
		if err := child.RestartWith(s.c, id, o); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), throughOrder) {
			s.Errorf("%+v: got %v, want a conflict with %q", o, err, throughOrder)
		}
	}
}

// wantBulk checks a bulk restart and its dry run.
func (s *site) wantBulk(query string, parts ...string) {
	s.Helper()
	for _, dry := range []string{"&dry_run=true", ""} {
		got := s.post(restartAll + query + dry)
		for _, part := range parts {
			if !strings.Contains(got, part) || strings.Contains(got, "repair that run first") {
				s.Errorf("in bulk%s%s: got %s, want %q and no wait for a child", query, dry, got, part)
			}
		}
	}
}

func TestGeneratedChildIsRefusedBeforeAndAfterTheRestartOfItsParent(t *testing.T) {
	inSite(t, func(s *site) {
		id := s.failOrder(chargeAndShipByChild)
		s.wantChildRefused(id)

		s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		s.wantEffects("charge, refund, charge, ship")
		s.wantChildRefused(id)
		s.wantBulk("&force=true", `"failed":1`, throughOrder)
		s.wantEffects("charge, refund, charge, ship")

		s.must(child.RestartWith(s.c, id, holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		s.wantEffects("charge, refund, charge, ship, ship")
	})
}

func TestBulkRestartShipsARefundedOrderOnlyWithItsCharge(t *testing.T) {
	inSite(t, func(s *site) {
		s.failOrder(chargeAndShipByChild)

		s.wantBulk("", `"failed":2`, throughOrder)
		s.wantEffects("charge, refund")

		s.wantBulk("&force=true", `"failed":1`, throughOrder)
		s.wantEffects("charge, refund, charge, ship")
		s.wantStatus(order, "1", "completed")
	})
}

func TestBulkRestartRepeatsThePassOfALoopOnce(t *testing.T) {
	inSite(t, func(s *site) {
		mended := time.Now().Add(30 * time.Second)
		id := s.failOrder(func(ctx flow, _ void) (void, error) {
			if ctx.Now().After(mended.Add(10 * time.Minute)) {
				return void{}, nil
			}
			if _, err := shipByChild(ctx, void{}); err != nil {
				return void{}, err
			}
			_ = ctx.Sleep(time.Hour)
			return order.Tail(ctx, ctx.ID(), void{})
		})

		s.wantBulk("", `"failed":1`, throughOrder)
		time.Sleep(2 * time.Hour)
		s.wantStatus(order, "1", "completed")
		s.wantChildRefused(id)
		s.wantEffects("ship")
	})
}

func TestChildNamedAfterAGeneratedParentIsReplacedWithIt(t *testing.T) {
	middle := holdfast.NewWorkflow[void, void]("middle")
	inSite(t, func(s *site) {
		id := s.failOrder(func(ctx flow, _ void) (void, error) { return middle.Call(ctx, "", void{}) },
			middle.Handle(func(ctx flow, _ void) (void, error) { return child.Call(ctx, ctx.ID()+"-parcel", void{}) }))

		s.wantChildRefused(id)
		s.wantBulk("&force=true", `"failed":2`, throughOrder)
		s.wantEffects("ship")
	})
}

func TestTargetOfATailCallIsReplacedWithItsGeneratedSender(t *testing.T) {
	middle := holdfast.NewWorkflow[void, void]("middle")
	for name, tail := range map[string]function{
		"generated":   func(ctx flow, _ void) (void, error) { return child.Tail(ctx, "", void{}) },
		"named after": func(ctx flow, _ void) (void, error) { return child.Tail(ctx, ctx.ID()+"-parcel", void{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.failOrder(func(ctx flow, _ void) (void, error) {
					_, _ = note.Call(ctx, "charge")
					ctx.OnFailure(noting("refund", 0))
					return middle.Call(ctx, "", void{})
				}, middle.Handle(tail))

				s.wantBulk("", `"failed":2`, throughOrder)
				s.wantEffects("charge, refund")

				s.wantBulk("&force=true", `"failed":1`, throughOrder)
				s.wantEffects("charge, refund, charge, ship")
			})
		})
	}
}

func TestTargetOfATailCallWithoutASuccessorIsRestartedByItself(t *testing.T) {
	middle := holdfast.NewWorkflow[void, void]("middle")
	for name, c := range map[string]struct{ sender, target string }{
		"a fixed sender": {sender: strings.Repeat("0123abcd", 4)},
		"a fixed target": {target: strings.Repeat("0123abcd", 4)},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				id := s.failOrder(func(ctx flow, _ void) (void, error) { return middle.Call(ctx, c.sender, void{}) },
					middle.Handle(func(ctx flow, _ void) (void, error) { return child.Tail(ctx, c.target, void{}) }))

				s.must(child.RestartWith(s.c, id, fromFailed))
				s.wantEffects("ship")
			})
		})
	}
}

func TestOtherChildrenAreRestartedByThemselves(t *testing.T) {
	for name, body := range map[string]function{
		"a fixed ID that looks generated": func(ctx flow, _ void) (void, error) {
			return child.Call(ctx, strings.Repeat("0123abcd", 4), void{})
		},
		"sent": func(ctx flow, _ void) (void, error) {
			child.Send(ctx, ctx.NewID(), void{})
			return void{}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				id := s.failOrder(body)
				s.must(child.RestartWith(s.c, id, fromFailed))
				s.wantEffects("ship")
			})
		})
	}
}

func TestGeneratedChildFinishesItsCompensationWithoutForce(t *testing.T) {
	inSite(t, func(s *site) {
		d := &stockroom{}
		s.serve(order.Handle(shipByChild), child.Handle(func(ctx flow, _ void) (void, error) {
			d.first.Store(new(ctx.ID()))
			ctx.OnFailure(func(ctx flow) error {
				if err := errorOf(holdfast.Step(ctx, "reserve", d.reserve)); err != nil {
					return err
				}
				return errorOf(note.Call(ctx, "refund"))
			})
			return chargeAndFail(ctx, void{})
		}))
		s.submit(order, "1", time.Minute)
		d.stocked.Store(true)

		s.must(child.RestartWith(s.c, *d.first.Load(), fromFailed))
		s.wantEffects("charge, refund")
	})
}
