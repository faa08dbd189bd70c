//go:build integration && unix

package teams

import (
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/protobuf"
)

// This file has the kinds of orders, whose code comes from the scenarios, and puts the code of the teams into applications.

// team names the code of a team, and the application that it runs.
type team string

const (
	orders   team = "orders"
	payments team = "payments"
	shipping team = "shipping"
)

var (
	allTeams = []team{orders, payments, shipping}

	// callees has the teams whose kinds each team calls. Payments shows that a callee needs no Remote.
	callees = map[team][]team{orders: {payments, shipping}, shipping: {orders, payments}}
)

// layout has the application that serves each team's kinds.
type layout map[team]team

func monolith() layout { return layout{orders: orders, payments: orders, shipping: orders} }

func split() layout { return layout{orders: orders, payments: payments, shipping: shipping} }

// backOffice has one callee under two names.
func backOffice() layout { return layout{orders: orders, payments: shipping, shipping: shipping} }

// ticket is the input of an order and of a checkout.
type ticket struct {
	Scenario string
	ID       string // the key of its books, and the ID of its shipment
	Number   int    // of the order among those of its scenario, or of its pass
}

// The kinds of orders.
var (
	diaries  = newBooks("diary")
	checkout = holdfast.NewUpdate[ticket, holdfast.Void](diaries.Entity, "checkout")

	order       = holdfast.NewWorkflow[ticket, string]("order")
	proceed     = holdfast.NewSignal[holdfast.Void](order, "proceed")
	amend       = holdfast.NewSignal[string](order, "amend")
	lockedOrder = holdfast.NewWorkflow[ticket, string]("locked-order")
)

func ordersParts() holdfast.Parts {
	named := map[string]scenario{}
	for _, s := range allScenarios() {
		named[s.name] = s
	}

	run := func(ctx flow, t ticket) (string, error) { return named[t.Scenario].order(ctx, t) }
	return holdfast.Parts{
		diaries.parts(),
		checkout.Handle(holdfast.NoResult(func(ctx bookContext, t ticket) error { return named[t.Scenario].checkout(ctx, t) })),
		order.Handle(run),
		lockedOrder.Handle(run).Locks(func(t ticket) []holdfast.Ref { return []holdfast.Ref{named[t.Scenario].locks(t.ID)} }),
	}
}

// placeholder is the only kind of an application whose team has not deployed its code yet.
var placeholder = newBooks("placeholder")

// app returns an application of the layout. It may have no team's code.
func (l layout) app(name team, dial func(callee team) *holdfast.Client) *holdfast.App {
	code := map[team]func() holdfast.Parts{orders: ordersParts, payments: paymentsParts, shipping: shippingParts}
	parts := holdfast.Parts{holdfast.Carry("tenant"), holdfast.WithCodec(protobuf.Codec())}
	if !slices.Contains(slices.Collect(maps.Values(l)), name) {
		parts = append(parts, placeholder.parts())
	}

	dialled := map[team]bool{}
	for _, own := range allTeams {
		if l[own] != name {
			continue
		}
		parts = append(parts, code[own]())
		for _, callee := range callees[own] {
			if l[callee] != name && !dialled[callee] {
				dialled[callee] = true
				parts = append(parts, remote(string(callee), callee, dial(callee)))
			}
		}
	}
	return holdfast.NewApp(string(name), parts)
}
