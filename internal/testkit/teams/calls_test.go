//go:build integration && unix

package teams

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios about the results and errors of calls, and about their options.

// The names of the scenarios whose orders the benchmarks place.
const (
	usualOrder = "an order is charged and shipped"
	loneCall   = "an order is only charged"
	loneChild  = "an order is only shipped"
	loneOrder  = "an order needs no other team"
)

var callScenarios = []scenario{{
	name:  usualOrder,
	order: payAndShip,
	play: func(s *stage) {
		s.place()
		s.wantDepot("packed book")
		s.wantOrder("running")

		s.scan("delivered")
		s.wantOrder("completed: book delivered")
		s.wantAccount("charge")
		s.wantDepot("packed book, delivered")
	},
}, {
	name:  loneCall,
	order: func(ctx flow, t ticket) (string, error) { return "", pay(ctx, t) },
	play:  ends("completed", "charge", ""),
}, {
	name:  loneChild,
	order: func(ctx flow, t ticket) (string, error) { return shipment.Call(ctx, t.ID, parcel{Item: "book"}) },
	play:  ends("completed: book", "", "packed book"),
}, {
	name:  loneOrder,
	order: func(flow, ticket) (string, error) { return "", nil },
	play:  ends("completed", "", ""),
}, {
	name:  "a lost parcel is refunded",
	order: payAndShip,
	play: func(s *stage) {
		s.place()
		s.scan("lost")
		s.wantOrder("failed: lost")
		s.wantAccount("charge, refund")
		s.wantDepot("packed book, lost, recalled")
	},
}, {
	name: "the errors of an update arrive whole",
	order: func(ctx flow, t ticket) (string, error) {
		return eachFailure(func(name string) error { return errorOf(fail.Call(ctx, t.ID, name)) }), nil
	},
	play: ends("completed: "+allFailures, "", ""),
}, {
	name: "the errors of a workflow arrive whole",
	order: func(ctx flow, t ticket) (string, error) {
		return eachFailure(func(name string) error { return errorOf(shipment.Call(ctx, t.ID+name, parcel{Fails: name})) }), nil
	},
	play: ends("completed: "+allFailures, "", ""),
}, {
	name: "a read returns its error",
	order: func(ctx flow, t ticket) (string, error) {
		accounts.setClosed.Send(ctx, t.ID, true)
		return accounts.list.Call(ctx, t.ID, holdfast.None)
	},
	play: ends("failed: closed", "", ""),
}, {
	name:  "an error with Keep leaves its change",
	order: func(ctx flow, t ticket) (string, error) { return "", errorOf(keep.Call(ctx, t.ID, "attempt")) },
	play:  ends("failed: declined", "attempt", ""),
}, {
	name:  "an update that says later fails its call, or is repeated",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		return "", errorOf(throttle.Call(ctx, t.ID, ctx.Now().Add(time.Minute)))
	},
	play: func(s *stage) { ends(s.either("failed: sold_out", "completed"), s.either("", "admitted"), "")(s) },
}, {
	name: "a missing entity is not_found until it is created",
	order: func(ctx flow, t ticket) (string, error) {
		_, missing := redeem.Call(ctx, t.ID, holdfast.None)
		issue.Send(ctx, t.ID, 25)
		value, err := redeem.Call(ctx, t.ID, holdfast.None)
		return fmt.Sprint(codeOf(missing), " ", value), err
	},
	play: ends("completed: not_found 25", "", ""),
}, {
	name: "tail calls within the callee answer the caller",
	order: func(ctx flow, t ticket) (string, error) {
		count, err := pass.Call(ctx, t.ID, "passed")
		if err != nil {
			return "", err
		}
		result, err := shipment.Call(ctx, t.ID, parcel{Item: "book", Forwards: true})
		return fmt.Sprint(count, " ", result), err
	},
	play: ends("completed: 1 book again", "passed", "packed book"),
}, {
	name: "a loop returns its last state",
	order: func(ctx flow, t ticket) (string, error) {
		stops, err := tour.Call(ctx, t.ID, 0)
		return fmt.Sprint(stops), err
	},
	play: ends("completed: 3", "", "stop 1, stop 2, stop 3"),
}, {
	name: "thirty children return their own results",
	order: func(ctx flow, t ticket) (string, error) {
		var children []*holdfast.Future[string]
		for n := range 30 {
			children = append(children, shipment.Start(ctx, fmt.Sprint(t.ID, "/", n), parcel{Item: fmt.Sprint(n)}))
		}
		results, err := holdfast.All(ctx, children...)
		return strings.Join(results, " "), err
	},
	play: ends("completed: "+numbers(0, 29, " "), "", ""),
}, {
	name: "children without an ID are different runs",
	order: func(ctx flow, t ticket) (string, error) {
		one := shipment.Start(ctx, "", parcel{Item: "one"})
		two := shipment.Start(ctx, "", parcel{Item: "two"})
		results, err := holdfast.All(ctx, one, two)
		return strings.Join(results, " "), err
	},
	play: ends("completed: one two", "", ""),
}, {
	name: "the callee calls and signals its caller, and a third application",
	order: func(ctx flow, t ticket) (string, error) {
		shipped := shipment.Start(ctx, t.ID, parcel{Item: "book", Confirms: true})
		if err := hold(ctx); err != nil {
			return "", err
		}
		diaries.enter.Send(ctx, t.ID, "noticed")
		return shipped.Await(ctx)
	},
	play: func(s *stage) {
		ends("completed: book", "postage", "packed book")(s)
		s.wantDiary("confirmed, noticed")
	},
}, {
	name: "the error of a third application passes through the second",
	order: func(ctx flow, t ticket) (string, error) {
		if _, err := accounts.setClosed.Call(ctx, t.ID, true); err != nil {
			return "", err
		}
		shipped := shipment.Start(ctx, t.ID, parcel{Item: "book", Confirms: true})
		if err := hold(ctx); err != nil {
			return "", err
		}
		return shipped.Await(ctx)
	},
	play: func(s *stage) {
		ends("failed: closed", "", "packed book, recalled")(s)
		s.wantDiary("confirmed")
	},
}, {
	name: "headers cross, and an explicit one wins",
	order: func(ctx flow, t ticket) (string, error) {
		sign.Send(ctx, t.ID, holdfast.None)
		sign.Send(ctx, t.ID, holdfast.None, holdfast.Header("tenant", ""))
		sign.Send(ctx, t.ID, holdfast.None, holdfast.Header("Tenant", "other"))
		if _, err := sign.Call(ctx, t.ID, holdfast.None, holdfast.Header("note", "für Ada")); err != nil {
			return "", err
		}
		return shipment.Call(ctx, t.ID, parcel{Item: "book"})
	},
	play: func(s *stage) {
		s.place(holdfast.Header("tenant", "acme"))
		s.wantOrder("completed: book")
		s.wantAccount("tenant=acme note=, tenant= note=, tenant=other note=, tenant=acme note=für Ada")
		s.wantDepot("for acme, packed book")
	},
}, {
	name: "the messages of an entity carry the headers of its turn",
	checkout: func(ctx bookContext, t ticket) error {
		sign.Send(ctx, t.ID, holdfast.None)
		if t.Number == 0 {
			shipment.Send(ctx, t.ID, parcel{Item: "book"})
		}
		return nil
	},
	play: func(s *stage) {
		s.must(errorOf(checkout.Call(s.orders(), s.id, s.ticket(0), holdfast.Header("tenant", "acme"))))
		s.must(errorOf(checkout.Call(s.orders(), s.id, s.ticket(1), holdfast.Header("tenant", "other"))))
		s.checkOut(2)
		s.wantAccount("tenant=acme note=, tenant=other note=, tenant= note=")
		s.wantDepot("for acme, packed book")
	},
}, {
	name: "a key merges the calls of orders and clients",
	order: func(ctx flow, t ticket) (string, error) {
		entry := []string{"charge", "charge", "another charge"}[t.Number]
		count, err := accounts.enter.Call(ctx, t.ID, entry, holdfast.IdempotencyKey("invoice"))
		return fmt.Sprint(count), err
	},
	play: func(s *stage) {
		for number, want := range []string{"completed: 1", "completed: 1", "failed: unprocessable"} {
			s.placeNumber(number)
			s.wantOrderNumber(number, want)
		}
		s.must(errorOf(accounts.enter.Call(s.payments(), s.id, "charge", holdfast.IdempotencyKey("invoice"))))
		s.wantAccount("charge")
	},
}, {
	name: "a key merges messages and signals",
	order: func(ctx flow, t ticket) (string, error) {
		for _, text := range []string{"a", "a", "b"} {
			accounts.enter.Send(ctx, t.ID, text, holdfast.IdempotencyKey(text))
			shipment.scan.Send(ctx, t.ID, text, holdfast.IdempotencyKey(text))
		}
		return shipment.Call(ctx, t.ID, parcel{Item: "book", Scans: 2})
	},
	play: ends("completed: book a b", "a, b", "packed book, a, b"),
}, {
	name: "a key gives children without an ID one run",
	order: func(ctx flow, t ticket) (string, error) {
		return shipment.Call(ctx, "", parcel{Item: fmt.Sprint("book ", t.Number/2)}, holdfast.IdempotencyKey(t.ID))
	},
	play: func(s *stage) {
		for number, want := range []string{"completed: book 0", "completed: book 0", "failed: conflict"} {
			s.placeNumber(number)
			s.wantOrderNumber(number, want)
		}
	},
}, {
	name:  "delayed messages are on time, and hold up no others",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		stamp.Send(ctx, t.ID, ctx.Now().Add(time.Minute), holdfast.After(time.Minute))
		stamp.Send(ctx, t.ID, ctx.Now().Add(30*time.Second), holdfast.At(ctx.Now().Add(30*time.Second)))
		accounts.enter.Send(ctx, t.ID, "at once")
		return accounts.list.Call(ctx, t.ID, holdfast.None)
	},
	play: ends("completed: at once", "at once, on time, on time", ""),
}, {
	name:  "a delayed start is on time, and a delayed signal is passed",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		shipment.Send(ctx, t.ID, parcel{Item: "book", Scans: 2, Due: ctx.Now().Add(20 * time.Second)}, holdfast.After(20*time.Second))
		shipment.scan.Send(ctx, t.ID, "later", holdfast.After(time.Minute))
		shipment.scan.Send(ctx, t.ID, "sooner")
		return "", nil
	},
	play: ends("completed", "", "on time, packed book, sooner, later"),
}, {
	name: "an erased ID stays erased",
	order: func(ctx flow, t ticket) (string, error) {
		return shipment.Call(ctx, t.ID, parcel{Item: "book"})
	},
	play: func(s *stage) {
		s.must(errorOf(shipment.Call(s.shipping(), s.id, parcel{Item: "book"})))
		s.must(shipment.Erase(s.shipping(), s.id))
		ends("failed: erased", "", "packed book")(s)
	},
}, {
	name: "a signal and a start for an erased ID leave no dead letter",
	order: func(ctx flow, t ticket) (string, error) {
		shipment.scan.Send(ctx, t.ID, "late")
		shipment.Send(ctx, t.ID, parcel{Item: "book"})
		return "", nil
	},
	play: func(s *stage) {
		s.must(errorOf(shipment.Call(s.shipping(), s.id, parcel{Item: "book"})))
		s.must(shipment.Erase(s.shipping(), s.id))
		ends("completed", "", "packed book")(s)
	},
}, {
	name:  "an erasure with children erases or lists the shipment",
	needs: realServers,
	order: func(ctx flow, t ticket) (string, error) { return shipment.Call(ctx, t.ID, parcel{Item: "book"}) },
	play: func(s *stage) {
		ends("completed: book", "", "packed book")(s)

		// The second request stands for the repeat after a lost answer, which a kill may also force on the first.
		for range 2 {
			got, err := s.fleet.send(orders, "POST /v1/erase/order/"+s.id+"?children=true", "erase "+s.id)
			s.must(err)
			var erasure struct{ Left []holdfast.Leftover }
			s.must(json.Unmarshal(got.body, &erasure))

			listed := slices.ContainsFunc(erasure.Left, func(l holdfast.Leftover) bool {
				return l.Type == "remote" && l.Key == s.id
			})
			if listed != s.isSplit {
				s.fatalf("got the leftovers %v, want the shipment only if another application has it", erasure.Left)
			}
		}
		s.wantShipment(s.either("terminated", "completed: book"))
	},
}, {
	name:  "an erasure names the shipment of a child that is already gone",
	needs: realServers,
	order: func(ctx flow, t ticket) (string, error) {
		if ctx.ID() == t.ID {
			return order.Call(ctx, t.ID+"-part", t)
		}
		return shipment.Call(ctx, t.ID, parcel{Item: "book"})
	},
	play: func(s *stage) {
		ends("completed: book", "", "packed book")(s)

		// An erasure that dies before it removes the parent leaves the same state.
		s.must(order.Erase(s.orders(), s.id+"-part", holdfast.WithChildren()))
		var left []holdfast.Leftover
		s.must(order.Erase(s.orders(), s.id, holdfast.WithChildren(), holdfast.ReportLeftovers(&left)))

		listed := slices.ContainsFunc(left, func(l holdfast.Leftover) bool { return l.Type == "remote" && l.Key == s.id })
		if listed != s.isSplit {
			s.fatalf("got the leftovers %v, want the shipment only if another application has it", left)
		}
	},
}}

const allFailures = `
declined 4 "the card has expired" "{\"year\":2020}"
declined 4 "größer als 10 €" "\xff\x00\x01"
declined 4 "the bank says closed" "" and closed
failed
panic
sold_out 5 "sold out" ""
unauthenticated
denied
not_found
unavailable
resource_exhausted
deadline_exceeded
payload_too_large`

// eachFailure asks for each failure, and describes the errors. The texts of the system's errors depend on the server's flags.
func eachFailure(ask func(name string) error) (text string) {
	for _, name := range []string{"detail", "bytes", "wrapped", "plain", "panic", "sold out", "unauthenticated", "denied", "not_found",
		"unavailable", "resource_exhausted", "deadline_exceeded", "payload_too_large"} {
		err := ask(name)
		text += "\n" + codeOf(err)
		if e, ok := errors.AsType[*holdfast.Error](err); ok && (errors.Is(e, errDeclined) || errors.Is(e, errSoldOut)) {
			text += fmt.Sprintf(" %d %q %q", e.Class, e.Message, e.Detail)
		}
		if errors.Is(err, errClosed) {
			text += " and closed"
		}
	}
	return text
}
