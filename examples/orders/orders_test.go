//go:build integration

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

const pause = 7 * time.Second

// request is a request to the carrier.
type request struct {
	Order
	key string
	at  time.Time
}

// depot is a carrier that answers the first request for glass with a pause. It refuses lead, and never has room for a piano.
type depot struct {
	world    *holdfasttest.World
	requests []request
}

func (d *depot) book(_ context.Context, key string, o Order) (string, time.Duration, error) {
	repeated := slices.ContainsFunc(d.requests, func(r request) bool { return r.key == key })
	if d.requests = append(d.requests, request{o, key, d.world.Now()}); o.Article == "glass" && !repeated {
		return "", pause, nil
	}
	if o.Article == "lead" {
		return "", 0, holdfast.ErrInvalidArgument.Withf("too heavy")
	} else if o.Article == "piano" {
		return "", time.Hour, nil
	}
	return key, 0, nil
}

// simulate runs a client in worlds that begin at noon, before the night in which Berlin has no two o'clock.
func simulate(t *testing.T, client func(*holdfasttest.World, *holdfast.ClientContext, *depot), options ...holdfasttest.Option) {
	t.Helper()
	d := new(depot)
	shop := app(d.book, func(_ context.Context, title string) (string, error) { return title, nil })
	holdfasttest.Run(t, shop, func(w *holdfasttest.World) {
		*d = depot{world: w}
		w.Do(func(c *holdfast.ClientContext) { client(w, w.UntilAnswered(c), d) })
	}, append(options, holdfasttest.StartAt(time.Date(2027, 3, 27, 12, 0, 0, 0, time.UTC)))...)
}

// ship places all orders, and then watches each until it is shipped.
func ship(w *holdfasttest.World, c *holdfast.ClientContext, list []Order) {
	for n, o := range list {
		if _, err := orders.Submit(c, fmt.Sprint(n), o); err != nil {
			w.Fatalf("place order %d: %v", n, err)
		}
		w.Sleep(c, 30*time.Millisecond) // permits that return together would race to the carrier
	}
	for n, o := range list {
		var last holdfast.RunProgress[Stage]
		for seen, err := range tracking.Watch(c, fmt.Sprint(n)) {
			if err != nil || seen.Value.Done < last.Value.Done {
				w.Fatalf("order %d: got %+v, %v after %+v", n, seen, err, last)
			}
			last = seen
		}
		if last.Status != "completed" || last.Value.Done != last.Value.Total || last.Value.Article != o.Article {
			w.Fatalf("order %d has ended as %+v", n, last)
		}
	}
}

// The worlds themselves check the limits of the queue.
func TestEachOrderIsShippedOnceAndInTheReportOfItsNightDespiteFaults(t *testing.T) {
	simulate(t, func(w *holdfasttest.World, c *holdfast.ClientContext, d *depot) {
		if err := errors.Join(join(c, "acme", "Europe/Berlin"), join(c, "kiwi", "Asia/Tokyo")); err != nil {
			w.Fatalf("join: %v", err)
		}
		list := append(slices.Repeat([]Order{{"acme", "anvil", false, ""}}, 7), Order{"acme", "glass", true, ""}, Order{"kiwi", "glass", false, ""})
		ship(w, c, list)
		keys := map[string]bool{}
		for _, r := range d.requests {
			keys[r.key] = true
		}
		if len(keys) != len(list) {
			w.Fatalf("the carrier has %d parcels, want %d", len(keys), len(list))
		}
		w.Sleep(c, 14*time.Hour)
		for _, want := range []struct {
			id      string
			shipped int
		}{{"acme@2027-03-28T01:00:00Z", 8}, {"kiwi@2027-03-27T17:00:00Z", 1}} {
			if got, err := reports.Result(c, want.id); err != nil || got.Shipped != want.shipped {
				w.Fatalf("report %s: got %+v, %v; want %d orders", want.id, got, err, want.shipped)
			}
		}
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(10))
}

func TestCarrierGetsFiveRequestsASecondWithImportantOrdersFirst(t *testing.T) {
	simulate(t, func(w *holdfasttest.World, c *holdfast.ClientContext, d *depot) {
		if err := join(c, "acme", "UTC"); err != nil {
			w.Fatalf("join: %v", err)
		}
		ship(w, c, append(slices.Repeat([]Order{{"acme", "anvil", false, ""}}, 15), Order{"acme", "glass", true, ""}))
		for n, r := range d.requests[5:] {
			if window := r.at.Sub(d.requests[n].at); window < time.Second {
				w.Fatalf("got six requests within %v", window)
			}
		}
		first, again := d.requests[5], d.requests[len(d.requests)-1]
		if !first.Important || again.key != first.key || again.at.Sub(first.at) < pause {
			w.Fatalf("got %+v as the first request that has waited and %+v as the last; want the important one, and again after its pause", first, again)
		}
	}, holdfasttest.Seeds(1))
}

// listed returns the ids in all pages of a customer's list.
func listed(w *holdfasttest.World, c *holdfast.ClientContext, tenant, customer string) (ids []string) {
	for after := ""; ; {
		page, err := listOpen(c, tenant, customer, after)
		if err != nil || len(page.Rows) > pageOrders {
			w.Fatalf("list: got %d rows, %v", len(page.Rows), err)
		}
		for _, row := range page.Rows {
			ids = append(ids, row.Key)
		}
		if after = page.Next; after == "" {
			return ids
		}
	}
}

func TestListHasTheOpenOrdersOfOneCustomerNewestFirst(t *testing.T) {
	simulate(t, func(w *holdfasttest.World, c *holdfast.ClientContext, _ *depot) {
		if err := join(c, "acme", "UTC"); err != nil {
			w.Fatalf("join: %v", err)
		}
		var want []string
		for n := range pageOrders + 3 {
			id := fmt.Sprint("o", n)
			if _, err := orders.Submit(c, id, Order{Tenant: "acme", Customer: "a/da", Article: "piano"}); err != nil {
				w.Fatalf("place %s: %v", id, err)
			}
			want = slices.Insert(want, 0, id)
			w.Sleep(c, time.Second)
		}
		if got, other := listed(w, c, "acme", "a/da"), listed(w, c, "acme/a", "da"); !slices.Equal(got, want) || other != nil {
			w.Fatalf("got %q, and %q for another tenant; want %q", got, other, want)
		}
		_, shipped := orders.Call(c, "shipped", Order{Tenant: "acme", Customer: "a/da", Article: "anvil"})
		_, failed := orders.Call(c, "failed", Order{Tenant: "acme", Customer: "a/da", Article: "lead"})
		if err := errors.Join(shipped, orders.Terminate(c, want[0])); err != nil || !errors.Is(failed, holdfast.ErrInvalidArgument) {
			w.Fatalf("got %v, and %v for lead", err, failed)
		}
		if got := listed(w, c, "acme", "a/da"); !slices.Equal(got, want[1:]) {
			w.Fatalf("got %q after an order was shipped, one failed and one was terminated; want %q", got, want[1:])
		}
		for _, id := range want[1:] {
			if err := orders.Terminate(c, id); err != nil {
				w.Fatalf("terminate %s: %v", id, err)
			}
		}
	}, holdfasttest.Seeds(2))
}

func TestBadInputIsRefused(t *testing.T) {
	simulate(t, func(w *holdfasttest.World, c *holdfast.ClientContext, _ *depot) {
		zone := join(c, "acme", "Europe/Atlantis")
		_, tenant := orders.Call(c, "", Order{Tenant: "acme", Article: "anvil"})
		_, article := orders.Call(c, "", Order{Tenant: "acme"})
		if !errors.Is(zone, holdfast.ErrInvalidArgument) || !errors.Is(tenant, holdfast.ErrNotFound) || !errors.Is(article, holdfast.ErrInvalidArgument) {
			w.Fatalf("got %v for the zone, %v for the tenant and %v for the article", zone, tenant, article)
		}
	}, holdfasttest.Seeds(1))
}

func TestCancellationLeavesNoParcelUncounted(t *testing.T) {
	simulate(t, func(w *holdfasttest.World, c *holdfast.ClientContext, _ *depot) {
		joined := join(c, "acme", "UTC")
		_, placed := orders.Submit(c, "1", Order{Tenant: "acme", Article: "glass"})
		w.Sleep(c, pause/2)
		if err := errors.Join(joined, placed, orders.Cancel(c, "1")); err != nil {
			w.Fatalf("place and cancel: %v", err)
		}

		w.Sleep(c, time.Minute)
		if got, err := reports.Call(c, "", "acme"); got.Shipped != 1 {
			w.Fatalf("got %+v, %v; want the order that the carrier has seen", got, err)
		}
	}, holdfasttest.Seeds(1))
}
