//go:build integration

package runs

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the family script.Creations.

// bonusTime lets crashes fall into a payment.
const bonusTime = 2 * time.Second

var (
	members  = holdfast.NewEntity[string]("member")
	greet    = holdfast.NewUpdate[task, string](members, "greet")
	payBonus = holdfast.NewActivity[string, task]("pay-bonus")
)

// club has the program of a case.
type club struct {
	*site
	bank atomic.Value // the last word after "is"
}

func (c *club) app(process context.Context) *holdfast.App {
	handlesUnknown := c.partner.mended.Load()
	open := func(ctx *holdfast.InitContext) (string, error) {
		_, err := payBonus.Call(ctx, ctx.Key())
		if handlesUnknown && errors.Is(err, holdfast.ErrOutcomeUnknown) {
			err = nil
		}
		return "enrolled", err
	}

	return holdfast.NewApp("club", members.Options(holdfast.EntityOptions[string]{OnCreate: open}),
		greet.Handle(func(ctx *holdfast.UpdateContext[string], _ task) (string, error) { return ctx.State, nil }),
		payBonus.Handle(func(ctx context.Context, member string) (task, error) {
			bank := c.bank.Load()
			if bank == "refuses" {
				return task{}, errRefused
			}

			c.partner.note(record{event: charged, request: request{Key: member}})
			if err := c.partner.work(ctx, process, request{Takes: bonusTime}); err != nil || bank == "resets" {
				return task{}, errDown
			}
			return task{}, nil
		}, holdfast.AtMostOnce()))
}

// enrol executes a case.
func enrol(s *site) history {
	c := &club{site: s}
	c.start(c.app)
	defer c.crash()
	for _, n := range s.root.Body {
		pass(n.Time("for"))
		switch n.Op {
		case "greet":
			c.must(errorOf(greet.Submit(c.client, n.Word("key"), task{})))
		case "bank":
			c.bank.Store(n.Word("is"))
		case "crash":
			c.crash()
			c.start(c.app)
		}
	}

	pass(patience)
	c.crash()
	c.bank.Store("accepts")
	c.partner.mended.Store(true)
	c.start(c.app)
	for _, n := range s.root.Body {
		if n.Op == "greet" {
			c.compare(n.Line, "the state", c.outcomeOf(greet.Call(c.client, n.Word("key"), task{})), "enrolled")
		}
	}
	return history{records: c.partner.recorded()}
}
