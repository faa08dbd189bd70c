//go:build integration

package runs

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the legs of an order, each written as the guide says. A leg is a single node, so that the shrinker cannot
// part an effect from its undo.

// consented is the event of an order that has gone on after a signal. The record's Uses has the order that the signal was for.
const consented event = "consented"

var consentSignal = holdfast.NewSignal[string](plainFlow, "consent")

// orderOf returns the name of the order to which a run belongs.
func orderOf(path string) string {
	order, _, _ := strings.Cut(path, ".")
	return order
}

// itemIn returns the name of a leg's effect in an order.
func itemIn(order string, n *script.Node) string {
	if order == firstID {
		return itemOf(n)
	}
	return itemOf(n) + " of " + order
}

// effectsIn returns the names of all effects of a node in a completed order.
func effectsIn(order string, n *script.Node) (names []string) {
	switch n.Op {
	case "pay", "prepay", "debit", "charge", "withdraw", "subcontract", "transfer", "deliver", "wire":
		return []string{itemIn(order, n)}
	case "mail":
		for i := range n.Int("n") {
			names = append(names, fmt.Sprint(itemIn(order, n), ", mail ", i+1))
		}
	}
	return names
}

func (s *strand) leg(ctx flow, n *script.Node) error {
	switch n.Op {
	case "charge":
		return s.chargeCard(ctx, n, s.undoneToken(ctx, n))
	case "wire":
		return s.wireOrCheque(ctx, n, s.undoneToken(ctx, n))
	case "mail":
		return errorOf(sendMails.Call(ctx, task{Line: n.Line, Path: s.path, Token: s.undoneToken(ctx, n)}))
	case "debit":
		return errorOf(debitAndCredit.Call(ctx, task{Line: n.Line, Path: s.path}))
	case "withdraw":
		return s.withdraw(ctx, n)
	case "subcontract", "transfer", "deliver":
		return s.subcontract(ctx, n)
	case "approval":
		return s.awaitApproval(ctx, n)
	case "consent":
		return s.awaitConsent(ctx)
	}
	panic("unknown leg " + n.Op)
}

// undoneToken returns a new token, whose undo it has registered.
func (s *strand) undoneToken(ctx flow, n *script.Node) string {
	token := ctx.NewID()
	ctx.OnFailure(s.voiding(n, token))
	return token
}

func (s *strand) voiding(n *script.Node, token string) func(flow) error {
	r := request{Key: itemIn(orderOf(s.path), n), Effect: voided, Token: token, Takes: moment}
	if n.Has("stuck") {
		r.Manner = ships
	}
	return performing(r)
}

// effectRequest returns the request for the effect of a leg.
func (s *strand) effectRequest(n *script.Node, token string) request {
	r := request{Key: itemIn(orderOf(s.path), n), Effect: charged, Token: token, Takes: n.Time("for"), Heeds: n.Has("heeds")}
	if n.Has("declined") {
		r.Manner = ships
	} else if n.Has("lossy") {
		r.Manner = losesAnswer
	}
	return r
}

func (s *strand) chargeCard(ctx flow, n *script.Node, token string) error {
	return s.call(ctx, n, s.effectRequest(n, token))
}

// wireOrCheque pays by a wire, which takes no idempotency key. It sends a cheque if it is sure that the wire has not gone out.
func (s *strand) wireOrCheque(ctx flow, n *script.Node, token string) error {
	ctx = ctx.WithoutCancel()
	scope := ctx
	if n.Has("timeout") {
		var stop func()
		scope, stop = ctx.WithTimeout(n.Time("timeout"))
		defer stop()
	}

	wire := s.effectRequest(n, token+"/wire")
	wire.Keyless = true
	_, err := wireOnce.Call(scope, wire)
	if err == nil || (errors.Is(err, holdfast.ErrOutcomeUnknown) && hasLeft(ctx, wire)) {
		return nil
	}
	return errorOf(work.Call(ctx, request{Key: wire.Key, Effect: charged, Token: token + "/cheque", Takes: moment}))
}

// hasLeft recalls a request whose outcome is unknown, and reports whether that was too late.
func hasLeft(ctx flow, r request) bool {
	_, err := work.Call(ctx.WithoutCancel(), request{Key: r.Key, Effect: recalled, Token: r.Token, Takes: moment})
	return errors.Is(err, errTooLate)
}

// withdraw changes an account that another run has locked, and registers the refund afterwards.
func (s *strand) withdraw(ctx flow, n *script.Node) error {
	taken := posting{Account: itemOf(n), Item: itemIn(orderOf(s.path), n), Amount: 1}
	var err error
	if n.Has("event") {
		err = levyEvent.Raise(ctx, taken)
	} else {
		_, err = awaitWork(ctx, n, postTo.Start(ctx, taken.Account, taken))
	}
	if err != nil {
		return err
	}

	ctx.OnFailure(func(ctx flow) error {
		return errorOf(postTo.Call(ctx, taken.Account, posting{Item: taken.Item, Amount: -1}))
	})
	return nil
}

// awaitWork awaits an update or a child. If the leg is raced, a timer marks the moment at which code would report a delay.
func awaitWork(ctx flow, n *script.Node, work future) (task, error) {
	if n.Has("raced") {
		if _, err := holdfast.Select(ctx, work, ctx.Timer(n.Time("raced"))); err != nil {
			return task{}, err
		}
	}
	return work.Await(ctx)
}

// subcontract leaves a leg to another run. Unless that gets the order's token, it returns one of its own for the refund.
func (s *strand) subcontract(ctx flow, n *script.Node) error {
	in := task{Line: n.Line, Path: s.path}
	if n.Has("passes") {
		in.Token = s.undoneToken(ctx, n)
	}

	var started future
	switch {
	case n.Op == "transfer":
		started = passOn.Start(ctx, itemOf(n), in)
	case n.Has("fixed"):
		started = contractor.Start(ctx, s.key(n), in)
	default:
		started = contractor.Start(ctx, "", in)
	}
	out, err := awaitWork(ctx, n, started)

	if err == nil && in.Token == "" && n.Op != "deliver" {
		ctx.OnFailure(s.voiding(n, out.Token))
	}
	return err
}

// contract is the function of that run.
func (p *program) contract(ctx flow, in task) (task, error) {
	n := p.lines[in.Line]
	s := &strand{program: p, path: in.Path}
	if n.Has("hands_over") && !in.Second {
		in.Second = true
		return contractor.Tail(ctx, "", in)
	}
	if n.Has("awaits") {
		if err := s.awaitApproval(ctx, n); err != nil {
			return in, err
		}
	}

	if n.Op == "deliver" {
		return in, s.sendParcel(ctx, n)
	}
	if in.Token == "" {
		in.Token = s.undoneToken(ctx, n)
	}
	pay := s.chargeCard
	if n.Has("wires") {
		pay = s.wireOrCheque
	}
	if err := pay(ctx, n, in.Token); err != nil || !n.Has("lingers") {
		return in, err
	}
	return in, ctx.Sleep(glance)
}

// sendParcel returns an error only if no parcel is on its way.
func (s *strand) sendParcel(ctx flow, n *script.Node) error {
	parcel := s.effectRequest(n, ctx.NewID())
	_, err := work.Call(ctx, parcel)
	if err != nil && hasLeft(ctx, parcel) {
		return nil
	}
	return err
}

// awaitApproval asks a person, who approves each order that is still wanted. It may send one reminder.
func (s *strand) awaitApproval(ctx flow, n *script.Node) error {
	yes := holdfast.NewPromise[task](ctx)
	no := holdfast.NewPromise[task](ctx)
	askPerson.Send(ctx, inquiry{Order: orderOf(s.path), Yes: yes.Ref()})

	if n.Has("reminds") {
		day := ctx.Timer(n.Time("reminds"))
		first, err := holdfast.Select(ctx, yes, no, day)
		if err != nil {
			return err
		}
		if first == day {
			askPerson.Send(ctx, inquiry{Order: orderOf(s.path), Yes: yes.Ref()})
		}
	}

	first, err := holdfast.Select(ctx, yes, no, ctx.Timer(24*time.Hour))
	if err == nil && first != yes {
		return errRefused
	}
	return err
}

// awaitConsent goes on after any signal. It tells the partner for which order the sender has meant that.
func (s *strand) awaitConsent(ctx flow) error {
	meantFor, err := consentSignal.Receive(ctx).Await(ctx)
	if err != nil {
		return err
	}
	return errorOf(work.Call(ctx, request{Key: orderOf(s.path), Effect: consented, Uses: []string{meantFor}}))
}
