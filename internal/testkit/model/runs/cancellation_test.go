//go:build integration

package runs

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family whose orders are written in the obvious way: each pays, and then registers the refund.

const (
	orderOpened event = "opened"
	orderUndone event = "undone" // by a deferred function that has asked the context for libraries

	hintOverlooked event = "overlooked" // Ready has denied a signal that waits
	handedOverLate event = "late"       // the order has asked for its tail call after its cancellation
	timerMisread   event = "early"      // Ready has taken the cancellation for the end of an hour
	quoteMisread   event = "misread"    // the cancellation of the quote has passed for a partner's refusal
)

var (
	plainOrder = holdfast.NewWorkflow[task, task]("order")
	orderHint  = holdfast.NewSignal[task](plainOrder, "hint")
	orderGo    = holdfast.NewSignal[task](plainOrder, "go") // follows the hint
	forwarder  = holdfast.NewWorkflow[task, task]("forwarder")

	askForQuote = holdfast.NewActivity[task, task]("quote")
	errNoQuote  = holdfast.NewError("no_quote", holdfast.Unavailable)

	purses        = holdfast.NewEntity[[]event]("purse")
	enterInPurse  = holdfast.NewUpdate[event, task](purses, "enter")
	purseEntries  = holdfast.NewRead[holdfast.Void, []event](purses, "entries")
	purseHolder   = holdfast.NewWorkflow[task, task]("holder")
	subcontractor = holdfast.NewWorkflow[task, task]("subcontractor")
)

// canceller does the actions of a case, and has its programs.
type canceller struct {
	*site
	bank *site         // has the purses and the subcontractors; the site of the order, unless the case is far
	port livetest.Port // at which a far order reaches the bank
	levy holdfast.Event[task]
}

func (c *canceller) shopApp(process context.Context) *holdfast.App {
	bank := c.bankParts()
	if c.bank != c.site {
		bank = holdfast.Remote("bank", holdfast.Dial("localhost", client.WithHTTPClient(c.port.Client())), purses, subcontractor)
	}
	attempt := func(ctx context.Context, r request) (task, error) { return task{}, c.partner.serve(ctx, process, r) }
	order := func(ctx flow, in task) (task, error) { return in, c.order(ctx, attempt) }
	forward := func(_ flow, in task) (task, error) { return in, nil }
	refuse := func(_ context.Context, in task) (task, error) { return in, errNoQuote }
	return holdfast.NewApp("shop", bank, work.Handle(attempt), plainOrder.Handle(order), forwarder.Handle(forward),
		askForQuote.Handle(refuse, holdfast.Retry{First: time.Second, Attempts: 3}))
}

func (c *canceller) purseOf(in task) []holdfast.Ref {
	return []holdfast.Ref{purses.Ref(itemOf(c.lines[in.Line]))}
}

func (c *canceller) bankParts() holdfast.Part {
	return holdfast.Parts{
		enterInPurse.Handle(func(ctx *holdfast.UpdateContext[[]event], e event) (task, error) {
			ctx.State = append(ctx.State, e)
			return task{}, nil
		}),
		holdfast.On(purses, c.levy, func(ctx *holdfast.EventContext[[]event], _ task) error {
			ctx.State = append(ctx.State, charged)
			return nil
		}),
		purseEntries.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[[]event]) ([]event, error) { return ctx.State, nil })),
		purseHolder.Handle(func(ctx flow, in task) (task, error) { return in, ctx.Sleep(c.lines[in.Line].Time("for")) }).Locks(c.purseOf),
		subcontractor.Handle(func(ctx flow, in task) (task, error) {
			n := c.lines[in.Line]
			if err := errorOf(enterInPurse.Call(ctx, itemOf(n), charged)); err != nil || !n.Has("lingers") {
				return in, err
			}
			ctx.OnFailure(refundToPurse(n))
			return in, ctx.Sleep(glance)
		}),
	}
}

func refundToPurse(n *script.Node) func(flow) error {
	return func(ctx flow) error { return errorOf(enterInPurse.Call(ctx, itemOf(n), refunded)) }
}

type attempter = func(context.Context, request) (task, error)

func (c *canceller) order(ctx flow, attempt attempter) error {
	enterInPurse.Send(ctx, itemOf(c.root), orderOpened)
	defer func() {
		if ctx.Context().Err() != nil {
			enterInPurse.Send(ctx, itemOf(c.root), orderUndone)
		}
	}()

	if c.root.Has("looks") {
		if _, err := orderGo.Receive(ctx).Await(ctx); err != nil {
			return err
		}
	}

	if c.root.Has("quotes") {
		if err := c.tryQuote(ctx); err != nil {
			return err
		}
	}

	var beside []future
	for _, n := range c.root.Body {
		var err error
		switch n.Op {
		case "cancel", "crash", "stop": // the operator does these
		case "sleep":
			err = ctx.Sleep(n.Time("for"))
		case "beside":
			beside = append(beside, c.payInStrands(ctx, n, attempt)...)
		case "all":
			err = errorOf(holdfast.All(ctx, c.payInStrands(ctx, n, attempt)...))
		default:
			err = c.pay(ctx, n, attempt)
		}
		if err != nil {
			return err
		}
	}
	if _, err := holdfast.All(ctx, beside...); err != nil {
		return err
	}
	return c.finishOrder(ctx)
}

// tryQuote asks two partners for a quote that never comes, and goes on without one. The second refuses at once.
func (c *canceller) tryQuote(ctx flow) error {
	quote := askForQuote.Start(ctx, task{})
	_, err := holdfast.Any(ctx, quote, holdfast.Go(ctx, func(flow) (task, error) { return task{}, errNoQuote }))
	if !errors.Is(err, errNoQuote) {
		return err
	}
	if _, own := quote.Await(ctx); errors.Is(own, holdfast.ErrCancelled) {
		enterInPurse.Send(ctx, itemOf(c.root), quoteMisread)
	}
	return nil
}

// finishOrder does the last part of a paid order, which has no wait.
func (c *canceller) finishOrder(ctx flow) error {
	if c.root.Has("looks") && !orderHint.Receive(ctx).Ready(ctx) {
		enterInPurse.Send(ctx, itemOf(c.root), hintOverlooked)
	}
	if !c.root.Has("hands_over") {
		return nil
	}

	if isRefused := holdfast.NewPromise[task](ctx).Ready(ctx); isRefused {
		enterInPurse.Send(ctx, itemOf(c.root), handedOverLate)
	}
	return errorOf(forwarder.Tail(ctx, firstID, task{}))
}

func (c *canceller) payInStrands(ctx flow, group *script.Node, attempt attempter) (strands []future) {
	for _, n := range group.Body {
		strands = append(strands, holdfast.Go(ctx, func(ctx flow) (task, error) { return task{}, c.pay(ctx, n, attempt) }))
	}
	return strands
}

func (c *canceller) pay(ctx flow, n *script.Node, attempt attempter) (err error) {
	charge := chargeOf(n)
	charge.Heeds = true
	switch n.Op {
	case "charge":
		_, err = work.Call(ctx, charge)
	case "swipe":
		_, err = holdfast.Step(ctx, "swipe", func(ctx context.Context) (task, error) { return attempt(ctx, charge) }, holdfast.Timeout(time.Minute))
	case "withdraw":
		_, err = enterInPurse.Call(ctx, itemOf(n), charged)
	case "levy":
		err = c.levy.Raise(ctx, task{Line: n.Line})
	case "subcontract":
		_, err = subcontractor.Call(ctx, itemOf(n), task{Line: n.Line})
	default:
		panic("unknown statement " + n.Op)
	}
	if err != nil {
		return err
	}

	ctx.OnFailure(refundToPurse(n))
	if c.root.Has("looks") && ctx.Timer(time.Hour).Ready(ctx) {
		enterInPurse.Send(ctx, itemOf(c.root), timerMisread)
	}
	return nil
}

func (c *canceller) startBank() {
	c.bank.start(func(context.Context) *holdfast.App { return holdfast.NewApp("bank", c.bankParts()) })
	c.port.Open(c.bank.server.Handler())
}

// cancelOrder returns the records of the partner, and the entries of all purses.
func cancelOrder(s *site) history {
	c := &canceller{site: s, bank: s}
	c.levy = holdfast.NewEvent("levy", c.purseOf)
	if s.root.Has(script.Far) {
		c.bank = newSite(s.t, s.root)
		c.startBank()
		defer func() { c.bank.crash() }()
	}
	c.start(c.shopApp)
	defer c.crash()

	// A stored payment takes its time because another run holds its purse.
	for _, n := range paymentsOf(s.root) {
		if n.Op != "charge" && n.Op != "swipe" {
			c.must(errorOf(purseHolder.Submit(c.bank.client, itemOf(n), task{Line: n.Line})))
		}
	}
	pass(time.Second)
	c.must(errorOf(plainOrder.Submit(c.client, firstID, task{})))
	if s.root.Has("looks") {
		c.must(errors.Join(orderHint.Submit(c.client, firstID, task{}), orderGo.Submit(c.client, firstID, task{})))
	}
	for _, n := range s.root.Body {
		c.act(n)
	}
	pass(patience)

	status, err := plainOrder.Status(c.client, firstID)
	c.must(err)
	h := history{records: c.partner.recorded(), status: status.Status, err: status.Error, endedAt: status.EndedAt}
	for _, n := range append(paymentsOf(s.root), s.root) {
		entries, err := purseEntries.Call(c.bank.client, itemOf(n), holdfast.None)
		c.must(err)
		for _, e := range entries {
			h.records = append(h.records, record{request: request{Key: itemOf(n)}, event: e})
		}
	}
	return h
}

func (c *canceller) act(n *script.Node) {
	if n.Op != "cancel" && n.Op != "crash" && n.Op != "stop" {
		return
	}
	pass(n.Time("for"))
	c.noteAction(n.Op)
	if n.Op == "cancel" {
		if err := plainOrder.Cancel(c.client, firstID); !errors.Is(err, holdfast.ErrConflict) {
			c.must(err)
		}
		return
	}

	target, restart := c.site, func() { c.start(c.shopApp) }
	if n.Has("there") && c.bank != c.site {
		target, restart = c.bank, c.startBank
		c.port.Close()
	}
	if n.Op == "crash" {
		target.crash()
	} else {
		target.shutDown()
	}
	pass(n.Time("lasts"))
	restart()
}
