//go:build integration && unix

package teams

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/pipelinepb"
)

// This file has the code of payments and shipping. Each effect is an entry in a book, so a repeat or a change of order shows.

type flow = *holdfast.WorkflowContext

// book is the state of an entity that lists its effects. A closed one refuses them.
type book struct {
	Entries []string
	Closed  bool
}

// books is a kind of entities with its usual handlers.
type books struct {
	holdfast.Entity[string, book]
	enter     holdfast.Update[string, book, string, int] // returns the number of entries
	setClosed holdfast.Update[string, book, bool, holdfast.Void]
	list      holdfast.Read[string, book, holdfast.Void, string]
}

type bookContext = *holdfast.UpdateContext[book]

func newBooks(kind string) books {
	e := holdfast.NewEntity[book](kind)
	return books{e, holdfast.NewUpdate[string, int](e, "enter"), holdfast.NewUpdate[bool, holdfast.Void](e, "set-closed"),
		holdfast.NewRead[holdfast.Void, string](e, "list")}
}

func (b books) parts() holdfast.Parts {
	return holdfast.Parts{
		b.enter.Handle(enter),
		b.setClosed.Handle(holdfast.NoResult(func(ctx bookContext, closed bool) error {
			ctx.State.Closed = closed
			return nil
		})),
		b.list.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[book]) (string, error) {
			if ctx.State.Closed {
				return "", errClosed
			}
			return ctx.State.String(), nil
		})),
	}
}

func (b book) String() string { return strings.Join(b.Entries, ", ") }

func enter(ctx bookContext, entry string) (int, error) {
	if ctx.State.Closed {
		return 0, errClosed
	}
	ctx.State.Entries = append(ctx.State.Entries, entry)
	return len(ctx.State.Entries), nil
}

var (
	errClosed   = holdfast.NewError("closed", holdfast.Conflict)
	errLost     = holdfast.NewError("lost", holdfast.NotFound)
	errDeclined = holdfast.NewError("declined", holdfast.Denied)
	errSoldOut  = holdfast.NewError("sold_out", holdfast.Exhausted)
)

// failures has the errors that a handler returns on request. Those of the system resemble errors on the way.
var failures = map[string]error{
	"detail":             &holdfast.Error{Code: "declined", Class: holdfast.Denied, Message: "the card has expired", Detail: []byte(`{"year":2020}`)},
	"bytes":              &holdfast.Error{Code: "declined", Class: holdfast.Denied, Message: "größer als 10 €", Detail: []byte{0xff, 0, 1}},
	"wrapped":            errDeclined.Withf("the bank says %w", errClosed),
	"plain":              errors.New("no paper"),
	"sold out":           errSoldOut,
	"unauthenticated":    holdfast.ErrUnauthenticated,
	"denied":             holdfast.ErrDenied,
	"not_found":          holdfast.ErrNotFound,
	"unavailable":        holdfast.ErrUnavailable,
	"resource_exhausted": holdfast.ErrResourceExhausted,
	"deadline_exceeded":  holdfast.ErrDeadline,
	"payload_too_large":  holdfast.ErrTooLarge,
}

func failure(name string) error {
	if name == "panic" {
		panic("the scenario asks for a panic")
	}
	return failures[name]
}

// The kinds of payments.
var (
	accounts = newBooks("account")
	fail     = holdfast.NewUpdate[string, int](accounts.Entity, "fail")
	keep     = holdfast.NewUpdate[string, int](accounts.Entity, "keep")
	pass     = holdfast.NewUpdate[string, int](accounts.Entity, "pass")
	stumble  = holdfast.NewUpdate[string, int](accounts.Entity, "stumble")
	throttle = holdfast.NewUpdate[time.Time, int](accounts.Entity, "throttle")
	sign     = holdfast.NewUpdate[holdfast.Void, int](accounts.Entity, "sign")
	stamp    = holdfast.NewUpdate[time.Time, int](accounts.Entity, "stamp")
	weigh    = holdfast.NewUpdate[string, string](accounts.Entity, "weigh", holdfast.Varies())
	bill     = holdfast.NewUpdate[*pipelinepb.Cell, *pipelinepb.Cell](accounts.Entity, "bill")
	seal     = holdfast.NewUpdate[parcel, parcel](accounts.Entity, "seal", holdfast.WithCodec(gobCodec{}))

	// A voucher does not exist until it is issued.
	vouchers = holdfast.NewEntity[int]("voucher")
	issue    = holdfast.NewUpdate[int, holdfast.Void](vouchers, "issue", holdfast.Creates())
	redeem   = holdfast.NewUpdate[holdfast.Void, int](vouchers, "redeem")
)

func paymentsParts() holdfast.Parts {
	var stumbled sync.Map
	return holdfast.Parts{
		accounts.parts(),
		fail.Handle(func(ctx bookContext, name string) (int, error) {
			ctx.State.Entries = append(ctx.State.Entries, "a failed turn")
			return 0, failure(name)
		}),
		keep.Handle(func(ctx bookContext, entry string) (int, error) {
			ctx.State.Entries = append(ctx.State.Entries, entry)
			return 0, holdfast.Keep(errDeclined)
		}),
		pass.Handle(func(ctx bookContext, entry string) (int, error) {
			ctx.State.Entries = append(ctx.State.Entries, entry)
			return accounts.enter.Tail(ctx, ctx.Key()+"/bank", entry)
		}),
		stumble.Handle(func(ctx bookContext, entry string) (int, error) {
			if _, again := stumbled.LoadOrStore(ctx.Key(), true); !again {
				panic("the first attempt stumbles")
			}
			return enter(ctx, entry)
		}),
		throttle.Handle(func(ctx bookContext, until time.Time) (int, error) {
			if wait := until.Sub(ctx.Now()); wait > 0 {
				return 0, holdfast.RetryAfter(errSoldOut, wait)
			}
			return enter(ctx, "admitted")
		}),
		sign.Handle(holdfast.NoInput(func(ctx bookContext) (int, error) {
			return enter(ctx, fmt.Sprintf("tenant=%s note=%s", ctx.Header("tenant"), ctx.Header("note")))
		})),
		stamp.Handle(func(ctx bookContext, due time.Time) (int, error) { return enter(ctx, punctuality(ctx.Now(), due)) }),
		weigh.Handle(func(ctx bookContext, load string) (string, error) {
			return load, errorOf(enter(ctx, fmt.Sprint(len(load), " bytes")))
		}),
		bill.Handle(func(ctx bookContext, c *pipelinepb.Cell) (*pipelinepb.Cell, error) {
			return nextCell(c), errorOf(enter(ctx, fmt.Sprint(c.GetIntValue())))
		}),
		seal.Handle(func(ctx bookContext, p parcel) (parcel, error) { return p, errorOf(enter(ctx, "sealed")) }),
		holdfast.On(accounts.Entity, audit, func(ctx *holdfast.EventContext[book], _ string) error {
			ctx.State.Entries = append(ctx.State.Entries, "audited")
			return nil
		}),

		vouchers.Options(holdfast.EntityOptions[int]{Strict: true}),
		issue.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], value int) error {
			ctx.State = value
			return nil
		})),
		redeem.Handle(holdfast.NoInput(func(ctx *holdfast.UpdateContext[int]) (int, error) { return ctx.State, nil })),
	}
}

// punctuality allows a second for the delivery. Only virtual time keeps that.
func punctuality(now, due time.Time) string {
	if late := now.Sub(due); late < 0 || late > time.Second {
		return fmt.Sprint("late by ", late)
	}
	return "on time"
}

// cellOf returns a message that encoding/json cannot read, because it has a oneof.
func cellOf(n int64) *pipelinepb.Cell {
	return &pipelinepb.Cell{Value: &pipelinepb.Cell_IntValue{IntValue: n}}
}

func nextCell(c *pipelinepb.Cell) *pipelinepb.Cell { return cellOf(c.GetIntValue() + 1) }

// gobCodec writes bytes that are neither JSON nor UTF-8.
type gobCodec struct{}

func (gobCodec) ContentType() string { return "application/x-gob" }

func (gobCodec) Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func (gobCodec) Unmarshal(b []byte, v any) error { return gob.NewDecoder(bytes.NewReader(b)).Decode(v) }

// parcel is the input of a shipment.
type parcel struct {
	Item     string
	Scans    int       `json:",omitempty"` // the signals that it awaits; the scan "lost" fails it
	Fails    string    `json:",omitempty"` // the name of a failure, before any effect
	Due      time.Time `json:",omitzero"`  // of its start
	Confirms bool      `json:",omitempty"` // it turns to orders and payments before it ends
	Forwards bool      `json:",omitempty"` // it ends with a tail call of another ID
	Load     string    `json:",omitempty"` // the end of its result
}

// label is the input of relabel.
type label struct{ Depot, Text string }

const printerDebounce = 2 * time.Second

// carrier is a workflow that ships a parcel.
type carrier struct {
	holdfast.Workflow[parcel, string]
	scan holdfast.Signal[string]
}

func newCarrier(name string, options ...holdfast.HandleOption) carrier {
	return carrierOf(holdfast.NewWorkflow[parcel, string](name, options...), options...)
}

func carrierOf(w holdfast.Workflow[parcel, string], options ...holdfast.HandleOption) carrier {
	return carrier{w, holdfast.NewSignal[string](w, "scan", options...)}
}

// The kinds of shipping.
var (
	depots   = newBooks("depot")
	shipment = newCarrier("shipment")
	express  = carrierOf(holdfast.NewWorkflow[parcel, string]("express", holdfast.Varies("Load"))) // is retained for a second
	freight  = newCarrier("freight", holdfast.WithCodec(gobCodec{}))
	customs  = holdfast.NewWorkflow[*pipelinepb.Cell, *pipelinepb.Cell]("customs")
	tour     = holdfast.NewLoop[int]("tour")

	tracker  = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("tracker")
	sighting = holdfast.NewSignal[string](tracker, "sighting", holdfast.StartsRun())

	// Of a burst of labels for one depot, only the last is printed.
	relabel = holdfast.NewWorkflow[label, string]("relabel")
	printer = holdfast.NewQueue("printer")

	// A locker defers each deposit until it is unlocked.
	lockers  = holdfast.NewMachine[holdfast.Void]("locker")
	locked   = lockers.State("locked")
	unlocked = lockers.State("unlocked")
	deposit  = holdfast.NewMessage[string](lockers, "deposit")
	unlock   = holdfast.NewMessage[holdfast.Void](lockers, "unlock")
)

func shippingParts() holdfast.Parts {
	type lockerContext = *holdfast.MachineContext[holdfast.Void]
	return holdfast.Parts{
		depots.parts(),
		shipment.Handle(shipment.ship).PanicFails(),
		express.Handle(express.ship).Retain(time.Second),
		freight.Handle(freight.ship),
		customs.Handle(func(_ flow, c *pipelinepb.Cell) (*pipelinepb.Cell, error) { return nextCell(c), nil }),
		tour.Handle(func(ctx flow, stops *int) (bool, error) {
			*stops++
			return *stops == 3, errorOf(depots.enter.Call(ctx, ctx.ID(), fmt.Sprint("stop ", *stops)))
		}),
		tracker.Handle(holdfast.Plain(track)),
		printer.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Debounce: printerDebounce}}),
		relabel.InQueue(printer, func(l label) holdfast.Ticket { return holdfast.Ticket{Key: l.Depot} }),
		relabel.Handle(func(ctx flow, l label) (string, error) {
			return l.Text, errorOf(depots.enter.Call(ctx, l.Depot, l.Text))
		}),
		lockers.Handle(
			locked.When(deposit.Defer(), unlock.Do(func(m lockerContext, _ holdfast.Void) error {
				depots.enter.Send(m, m.Key(), "unlocked")
				m.Goto(unlocked)
				return nil
			})),
			unlocked.When(unlock.Ignore(), deposit.Do(func(m lockerContext, item string) error {
				if item == "lost" {
					return errLost
				}
				depots.enter.Send(m, m.Key(), item)
				return nil
			}))),
	}
}

// ship returns the item and the scans.
func (c carrier) ship(ctx flow, p parcel) (string, error) {
	if p.Fails != "" {
		return "", failure(p.Fails)
	}
	if !p.Due.IsZero() {
		depots.enter.Send(ctx, ctx.ID(), punctuality(ctx.Now(), p.Due))
	}
	if tenant := holdfast.HeaderFrom(ctx.Context(), "tenant"); tenant != "" {
		depots.enter.Send(ctx, ctx.ID(), "for "+tenant)
	}

	// Once the depot shows the parcel, a cancellation must find the compensation.
	if _, err := depots.enter.Call(ctx.WithoutCancel(), ctx.ID(), "packed "+p.Item); err != nil {
		return "", err
	}
	ctx.OnFailure(func(ctx flow) error { return errorOf(depots.enter.Call(ctx, ctx.ID(), "recalled")) })

	result := p.Item
	for range p.Scans {
		scan, err := c.scan.Receive(ctx).Await(ctx)
		if err != nil {
			return "", err
		}
		depots.enter.Send(ctx, ctx.ID(), scan)
		if scan == "lost" {
			return "", errLost
		}
		result = fmt.Sprint(result, " ", scan)
	}

	switch {
	case p.Forwards:
		return c.Tail(ctx, ctx.ID()+"/next", parcel{Item: result + " again"})
	case p.Confirms:
		return result, confirm(ctx)
	}
	return result + p.Load, nil
}

// confirm calls the application that waits for this run, and a third one.
func confirm(ctx flow) error {
	if _, err := diaries.enter.Call(ctx, ctx.ID(), "confirmed"); err != nil {
		return err
	}
	proceed.Send(ctx, ctx.ID(), holdfast.None)
	return errorOf(accounts.enter.Call(ctx, ctx.ID(), "postage"))
}

func track(ctx flow) error {
	for next := sighting.Receive(ctx); next.Ready(ctx); next = sighting.Receive(ctx) {
		place, err := next.Await(ctx)
		if err == nil {
			_, err = depots.enter.Call(ctx, ctx.ID(), place)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func errorOf[T any](_ T, err error) error { return err }
