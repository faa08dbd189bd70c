//go:build integration

package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has an exact model of the edition of a loop. Each pass of the basket adds one number.

var (
	basket      = holdfast.NewLoop[int]("basket")
	basketAdd   = holdfast.NewRequest[int, string](basket, "add")
	basketHold  = holdfast.NewSignal[holdfast.Void](basket, "hold") // a pass that receives it makes no step
	basketBonus = holdfast.NewSignal[int](basket, "bonus")          // only the last edition receives it
	basketTotal = holdfast.NewQuery[holdfast.Void, string](basket, "total")
)

func basketReport(edition, total int) string { return fmt.Sprintf("edition %d has %d", edition, total) }

// basketDraws reports whether the pass that begins with a total draws an id before it waits.
func basketDraws(total int) bool { return total%5 == 4 }

func basketPass(edition int) func(flowContext, *int) (bool, error) {
	return func(ctx flowContext, total *int) (bool, error) {
		basketTotal.Answer(ctx, func(holdfast.Void) (string, error) { return basketReport(edition, *total), nil })
		if basketDraws(*total) {
			ctx.NewID()
		}
		add, bonus := basketAdd.Receive(ctx), basketBonus.Receive(ctx)
		awaited := []holdfast.Awaitable{add, basketHold.Receive(ctx)}
		if edition == editionsMax {
			awaited = append(awaited, bonus)
		}
		if chosen, _ := holdfast.Select(ctx, awaited...); chosen == bonus { // nothing cancels the basket
			amount, err := bonus.Await(ctx)
			*total += amount
			return false, err
		}
		asked, err := add.Await(ctx)
		if err == nil {
			*total += asked.In
			asked.Reply(ctx, basketReport(edition, *total), nil)
		}
		return false, err
	}
}

func (d deployment) basketBinding() holdfast.Part {
	binding := basket.Handle(basketPass(d.editions[0])).Edition(d.editions[0])
	for _, edition := range d.editions[1:] {
		binding.Earlier(edition, basketPass(edition))
	}
	return binding
}

// modelBasket is the basket in the model.
type modelBasket struct {
	edition, total int
	holds, bonuses int  // the signals that no pass has received
	begun          bool // the pass keeps its edition
	held           bool
}

// settle lets the basket run until it waits.
func (b *modelBasket) settle(d deployment) {
	if !b.begun {
		b.edition = d.editions[0]
		b.begun = basketDraws(b.total)
	}
	switch {
	case b.held || !slices.Contains(d.editions, b.edition):
	case b.holds > 0:
		b.holds--
		b.begun, b.held = true, true
	case b.bonuses > 0 && b.edition == editionsMax:
		b.bonuses--
		b.endPass(1000)
		b.settle(d)
	}
}

func (b *modelBasket) endPass(amount int) {
	b.total += amount
	b.begun, b.held = false, false
}

func (s *editionSite) actOnBasket(action string, b *modelBasket) {
	switch {
	case action == "deploy" || action == "crash":
		s.act(action, "")
	case !slices.Contains(s.editions, b.edition):
	case action == "hold":
		s.must(basketHold.Submit(s.client, "b", holdfast.None))
		b.holds++
	case action == "bonus":
		s.must(basketBonus.Submit(s.client, "b", 1000))
		b.bonuses++
	default:
		amount := s.random.IntN(3)
		report, err := basketAdd.Call(s.client, "b", amount)
		s.want(fmt.Sprint("the reply, with the error ", err), report, basketReport(b.edition, b.total+amount))
		b.endPass(amount)
	}
	b.settle(s.deployment)
}

// Goal: a pass that follows another one has the newest edition until it makes a step, draws a value or receives
// something, and loses no signal. Method: as for TestRunsKeepTheirEditions.
func TestIdlePassesTakeTheNewestEdition(t *testing.T) {
	for seed := range uint64(fulltest.Count(4, 100)) {
		synctest.Test(t, func(t *testing.T) {
			s := &editionSite{site: newSite(t, script.New(script.Workflows)), random: rand.New(rand.NewPCG(seed, 0))}
			s.deploy()
			defer s.pass(lingering)
			defer s.stop()
			_, err := basket.Submit(s.client, "b", 0)
			s.must(err)
			s.pass(lingering)
			b := &modelBasket{edition: s.editions[0], begun: true}
			for range 40 {
				action := []string{"deploy", "crash", "hold", "bonus", "add", "add", "add"}[s.random.IntN(7)]
				s.actOnBasket(action, b)
				s.actions = append(s.actions, fmt.Sprintf("seed %d: %s; the program is %v, the basket %+v", seed, action, s.deployment, *b))
				s.pass(lingering)
				status, err := basket.Status(s.client, "b")
				s.must(err)
				s.want("the edition", max(status.Edition, 1), b.edition)
				s.want("it is parked: "+status.Parked, status.Parked != "", !slices.Contains(s.editions, b.edition))
				if status.Parked == "" {
					report, err := basketTotal.Call(s.client, "b", holdfast.None)
					s.want(fmt.Sprint("the total, with the error ", err), report, basketReport(b.edition, b.total))
				}
			}
		})
	}
}
