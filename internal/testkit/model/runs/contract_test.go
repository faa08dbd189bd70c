//go:build integration

package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family of contracts: two applications deploy other types for a price, each in its own time.
// Each side reads with a Go type, and writes a map with the fields of that type.

// The events of an order, beside sent and received.
const (
	orderFailed event = "failed"
	orderHeld   event = "held" // although both sides could read it
)

// price is a value as its writer has it.
type price map[string]any

// priceType names a type of prices. The zero value has only Cents.
type priceType string

const (
	grownPrice   priceType = "grown"   // it also has a Currency
	renamedPrice priceType = "renamed" // Amount in place of Cents
	retypedPrice priceType = "retyped" // the Cents of a result are a text
	anyPrice     priceType = "any"     // it reads all others
)

// write returns the price of a line. An input never has a text, for which the receiver has a final refusal.
func (t priceType) write(line int, currency string, isResult bool) price {
	switch {
	case t == grownPrice:
		return price{"Cents": line, "Currency": currency}
	case t == renamedPrice:
		return price{"Amount": line}
	case t == retypedPrice && isResult:
		return price{"Cents": strconv.Itoa(line)}
	}
	return price{"Cents": line}
}

// takes reports whether the type has each field of an input that is not zero.
func (t priceType) takes(input price) bool {
	own := t.write(1, "", false)
	for name, value := range input {
		if _, has := own[name]; !has && value != "" {
			return false
		}
	}
	return true
}

// reads reports whether the type reads the results of another. A field that only one of them has does no harm.
func (t priceType) reads(writer priceType) bool {
	return t == writer || t+writer == grownPrice
}

// meaning returns the amount and the currency in a price of any type.
func meaning(value any) map[string]string {
	text, _ := json.Marshal(value)
	var p widePrice
	_ = json.Unmarshal(text, &p)
	return map[string]string{"amount": string(cmp.Or(p.Cents, p.Amount)), "currency": p.Currency}
}

type (
	plainPrice    struct{ Cents int }
	amountPrice   struct{ Amount int }
	textPrice     struct{ Cents string }
	currencyPrice struct {
		Cents    int
		Currency string
	}
	widePrice struct {
		Cents, Amount json.Number `json:",omitempty"`
		Currency      string      `json:",omitempty"`
	}
)

// priceOrder is the input of an order.
type priceOrder struct {
	Line  int
	Input price // nil if the order asks for a price
}

// tills has the declarations that both applications have, each with its own types.
type tills[In, Out any] struct {
	kind      holdfast.Entity[string, int]
	take      holdfast.Update[string, int, In, holdfast.Void]
	give      holdfast.Update[string, int, holdfast.Void, Out]
	show      holdfast.Read[string, int, holdfast.Void, Out]
	takeChild holdfast.Workflow[In, holdfast.Void]
	giveChild holdfast.Workflow[holdfast.Void, Out]
}

func declareTills[In, Out any]() tills[In, Out] {
	kind := holdfast.NewEntity[int]("till")
	return tills[In, Out]{
		kind:      kind,
		take:      holdfast.NewUpdate[In, holdfast.Void](kind, "take"),
		give:      holdfast.NewUpdate[holdfast.Void, Out](kind, "give"),
		show:      holdfast.NewRead[holdfast.Void, Out](kind, "show"),
		takeChild: holdfast.NewWorkflow[In, holdfast.Void]("take"),
		giveChild: holdfast.NewWorkflow[holdfast.Void, Out]("give"),
	}
}

// teams runs a case. Its site is that of the caller.
type teams struct {
	*site
	far           *site
	port          livetest.Port
	caller, owner priceType
}

var (
	callerApps = map[priceType]func(*teams) *holdfast.App{
		"": callerApp[plainPrice], grownPrice: callerApp[currencyPrice], renamedPrice: callerApp[amountPrice],
		retypedPrice: callerApp[textPrice], anyPrice: callerApp[widePrice],
	}
	ownerApps = map[priceType]func(*teams) *holdfast.App{
		"": ownerApp[plainPrice], grownPrice: ownerApp[currencyPrice], renamedPrice: ownerApp[amountPrice],
		retypedPrice: ownerApp[plainPrice], anyPrice: ownerApp[widePrice],
	}
)

func (t *teams) note(e event, key string, fields map[string]string) {
	t.partner.note(record{request: request{Key: key}, event: e, fields: fields})
}

func ownerApp[In any](t *teams) *holdfast.App {
	d, own := declareTills[In, price](), t.owner
	priceOf := func(key string) (price, error) {
		line, err := strconv.Atoi(key)
		return own.write(line, "", true), err
	}
	return holdfast.NewApp("owner",
		d.take.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], in In) error {
			t.note(received, ctx.Key(), meaning(in))
			return nil
		})),
		d.takeChild.Handle(func(ctx flow, in In) (holdfast.Void, error) {
			t.note(received, ctx.ID(), meaning(in))
			return holdfast.None, nil
		}),
		d.give.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (price, error) { return priceOf(ctx.Key()) }),
		d.show.Handle(func(ctx *holdfast.ReadContext[int], _ holdfast.Void) (price, error) { return priceOf(ctx.Key()) }),
		d.giveChild.Handle(func(ctx flow, _ holdfast.Void) (price, error) { return priceOf(ctx.ID()) }))
}

func callerApp[Out any](t *teams) *holdfast.App {
	d := declareTills[price, Out]()
	toOwner := holdfast.Dial("localhost", client.WithHTTPClient(t.port.Client()))
	return holdfast.NewApp("caller", holdfast.Remote("owner", toOwner, d.kind, d.takeChild, d.giveChild),
		holdfast.NewWorkflow[priceOrder, map[string]string]("order").Handle(func(ctx flow, o priceOrder) (map[string]string, error) {
			if o.Input != nil {
				return nil, passPrice(ctx, d, t.lines[o.Line], o.Input)
			}
			return fetchPrice(ctx, d, t.lines[o.Line])
		}))
}

func passPrice[Out any](ctx flow, d tills[price, Out], n *script.Node, input price) error {
	switch n.Word("by") {
	case "send":
		d.take.Send(ctx, ctx.ID(), input)
		return nil
	case "child":
		return errorOf(d.takeChild.Call(ctx, ctx.ID(), input))
	}
	return errorOf(d.take.Call(ctx, ctx.ID(), input))
}

func fetchPrice[Out any](ctx flow, d tills[price, Out], n *script.Node) (map[string]string, error) {
	pause := func(argument string) error {
		if !n.Has(argument) {
			return nil
		}
		return ctx.Sleep(2500 * time.Millisecond) // two further actions
	}

	var result Out
	var err error
	switch n.Word("by") {
	case "read":
		result, err = d.show.Call(ctx, ctx.ID(), holdfast.None)
	case "child":
		child := d.giveChild.Start(ctx, ctx.ID(), holdfast.None)
		if err = pause("late"); err == nil {
			result, err = child.Await(ctx)
		}
	default:
		result, err = d.give.Call(ctx, ctx.ID(), holdfast.None)
	}
	return meaning(result), cmp.Or(err, pause("lingers"))
}

var priceOrders = holdfast.NewWorkflow[priceOrder, map[string]string]("order")

// deployApart does the actions of a case about contracts. In the end, both sides deploy a type that reads all others.
func deployApart(s *site) history {
	t := &teams{site: s, far: newSite(s.t, s.root)}
	t.startOwner()
	defer t.far.crash()
	t.startCaller()
	defer t.crash()

	for _, n := range s.root.Body {
		t.act(n)
	}
	pass(20 * time.Second) // for a retry of each request that waits
	t.upgradeOwner(anyPrice)
	t.upgradeCaller(anyPrice)
	pass(time.Minute)

	for _, n := range s.root.Body {
		if n.Contains("take", "give") {
			t.noteEnd(n)
		}
	}
	return history{records: s.partner.recorded()}
}

func (t *teams) startOwner() {
	t.far.start(func(context.Context) *holdfast.App { return ownerApps[t.owner](t) })
	t.port.Open(t.far.server.Handler())
}

func (t *teams) startCaller() {
	t.start(func(context.Context) *holdfast.App { return callerApps[t.caller](t) })
}

func (t *teams) upgradeOwner(to priceType) {
	t.port.Close()
	t.far.shutDown()
	t.owner = to
	t.startOwner()
}

func (t *teams) upgradeCaller(to priceType) {
	t.shutDown()
	t.caller = to
	t.startCaller()
}

func (t *teams) act(n *script.Node) {
	switch {
	case n.Contains("take", "give"):
		t.order(n)
		return
	case n.Op == "crash":
		t.crash()
		t.port.Close()
		t.far.crash()
		t.startOwner()
		t.startCaller()
	case n.Has(script.Far):
		t.upgradeOwner(priceType(n.Word("type")))
	default:
		t.upgradeCaller(priceType(n.Word("type")))
	}
	t.noteAction(n.Head())
	pass(time.Second)
}

// order starts an order, and notes if it waits without a reason.
func (t *teams) order(n *script.Node) {
	key, o := strconv.Itoa(n.Line), priceOrder{Line: n.Line}
	meant := meaning(plainPrice{n.Line})
	isPrompt := t.caller.reads(t.owner) && !n.Has("late") && !n.Has("lingers")
	if n.Op == "take" {
		currency := "JPY"
		if n.Has("zero") {
			currency = ""
		}
		o.Input = t.caller.write(n.Line, currency, false)
		meant = meaning(o.Input)
		isPrompt = t.owner.takes(o.Input)
	}

	t.note(sent, key, meant)
	t.must(errorOf(priceOrders.Submit(t.client, key, o)))
	pass(time.Second)

	status, err := priceOrders.Status(t.client, key)
	t.must(err)
	if isPrompt && status.Status != "completed" {
		t.note(orderHeld, key, map[string]string{"parked": status.Parked})
	}
}

func (t *teams) noteEnd(n *script.Node) {
	key := strconv.Itoa(n.Line)
	status, err := priceOrders.Status(t.client, key)
	t.must(err)
	if status.Status != "completed" {
		t.note(orderFailed, key, map[string]string{"status": fmt.Sprint(status.Status, " ", status.Error, " ", status.Parked)})
		return
	}

	if n.Op == "give" {
		read, err := priceOrders.Call(t.client, key, priceOrder{Line: n.Line})
		t.must(err)
		t.note(received, key, read)
	}
}
