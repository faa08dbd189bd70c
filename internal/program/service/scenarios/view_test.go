//go:build integration

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// These tests query typed views on a real server.

type hall struct {
	Owner  string
	Guests holdfast.Map[string, int]
}

// venue has a view of each sort of source.
type venue struct {
	halls  holdfast.Entity[string, hall]
	seat   holdfast.Update[string, hall, map[string]int, void]
	own    holdfast.Message[string, string, string]
	visits holdfast.Workflow[string, int]
	owned  holdfast.View[string, void]
	seats  holdfast.View[int, string]
	open   holdfast.View[time.Time, string]
	app    *holdfast.App
}

func newVenue() *venue {
	v := &venue{halls: holdfast.NewEntity[hall]("hall"), visits: holdfast.NewWorkflow[string, int]("visit"),
		owned: holdfast.NewView[string, void]("owned"), seats: holdfast.NewView[int, string]("seats"), open: holdfast.NewView[time.Time, string]("open")}
	doors := holdfast.NewMachine[string]("door", holdfast.WithCodec(upper{}))
	v.seat, v.own = holdfast.NewUpdate[map[string]int, void](v.halls, "seat"), holdfast.NewMessage[string](doors, "own")
	count, counted := holdfast.NewActivity[string, int]("count"), holdfast.NewAttribute[int](v.visits, "seats")
	v.app = holdfast.NewApp("venue",
		v.halls.Options(holdfast.EntityOptions[hall]{OnCreate: func(*holdfast.InitContext) (h hall, _ error) {
			h.Owner = "ada"
			h.Guests.Put("host", 1)
			return h, nil
		}}),
		v.seat.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[hall], seats map[string]int) error {
			for guest, seat := range seats {
				if ctx.State.Guests.Put(guest, seat); seat == 0 {
					ctx.State.Guests.Delete(guest)
				}
			}
			return nil
		})),
		doors.Handle(doors.State("shut").When(v.own.Do(func(m *holdfast.MachineContext[string], by string) error { m.Data = by; return nil }))),
		count.Handle(func(ctx context.Context, hall string) (int, error) {
			return v.seats.Count(holdfast.ClientFrom(ctx), hall, holdfast.Span[int]{})
		}),
		v.visits.Handle(func(ctx *holdfast.WorkflowContext, hall string) (int, error) {
			n, err := count.Call(ctx, hall)
			if counted.Set(ctx, n); n == 0 {
				err = ctx.Sleep(time.Hour)
			}
			return n, err
		}),
		holdfast.Index(v.halls, v.owned, 1, func(key string, h hall, rows *holdfast.Rows[string, void]) { rows.Add(h.Owner, key, void{}) }),
		holdfast.Index(doors, v.owned, 1, func(key, _ string, rows *holdfast.Rows[string, void]) { rows.Add("ada", key, void{}) }),
		holdfast.IndexEntries(v.halls, func(h *hall) *holdfast.Map[string, int] { return &h.Guests }, v.seats, 1,
			func(key, guest string, seat int, rows *holdfast.Rows[int, string]) {
				rows.Add(key, seat, fmt.Sprint(guest, "/", 1000/(seat+1)))
			}),
		holdfast.IndexRuns(v.visits, v.open, 1, func(run holdfast.RunInfo, hall string, rows *holdfast.Rows[time.Time, string]) {
			n, _ := counted.Get(run)
			rows.Add(run.Status, run.StartedAt, fmt.Sprint(hall, n))
		}))
	return v
}

// found returns the sources of the rows of a span.
func found[O holdfast.Ordered, V any](t *testing.T, c *holdfast.ClientContext, v holdfast.View[O, V], group string, span holdfast.Span[O]) (list []string) {
	t.Helper()
	for row, err := range v.Find(c, group, span) {
		if err != nil {
			t.Fatalf("find %s: %v", group, err)
		}
		list = append(list, fmt.Sprint(row.Kind, "/", row.Key, "/", row.Entry))
	}
	if n, err := v.Count(c, group, span); err != nil || n != len(list) {
		t.Fatalf("count %s: got %d, %v; want %d", group, n, err, len(list))
	}
	return list
}

func wantRows(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got the rows %q, want %q", got, want)
	}
}

func TestViewsFollowEntitiesMachinesEntriesAndRuns(t *testing.T) {
	v := newVenue()
	serveOnBoth(t, v.app, func(t *testing.T, c *holdfast.ClientContext) {
		// The index panics, so the entity stays as OnCreate has made it, with its entries in the root.
		if _, err := v.seat.Call(c, "a", map[string]int{"bob": -1}); !errors.Is(err, holdfast.ErrPanic) || !contains(err.Error(), `entry "bob"`) {
			t.Fatalf("got %v, want the panic of the index", err)
		}
		wantRows(t, found(t, c, v.seats, "a", holdfast.Span[int]{}), "hall/a/host")
		seats := map[string]int{"host": 0}
		for n := range 120 {
			seats[fmt.Sprint("g", n+1)] = n + 1
		}
		if _, err := v.seat.Call(c, "a", seats); err != nil {
			t.Fatal(err)
		}
		if all := found(t, c, v.seats, "a", holdfast.Span[int]{}); len(all) != 120 || all[0] != "hall/a/g1" || all[119] != "hall/a/g120" {
			t.Fatalf("got %q, want 120 guests from two pages", all)
		}
		span := holdfast.Span[int]{From: new(7), Before: new(10), Reverse: true, Limit: 2}
		wantRows(t, found(t, c, v.seats, "a", span), "hall/a/g9", "hall/a/g8")
		page, err := v.seats.Page(c, "a", span)
		if span.After = page.Next; err != nil || page.Rows[0].Order != 9 || page.Rows[0].Value != "g9/100" {
			t.Fatalf("got %+v, %v", page, err)
		}
		wantRows(t, found(t, c, v.seats, "a", span), "hall/a/g7")
		if _, err := v.owned.Page(c, "a", holdfast.Span[string]{After: page.Next}); !errors.Is(err, holdfast.ErrInvalidArgument) {
			t.Fatalf("got %v for the cursor of another view", err)
		}
		v.checkRuns(t, c)
		if err := errors.Join(v.own.Submit(c, "b", "ada"), v.halls.Delete(c, "a")); err != nil {
			t.Fatal(err)
		}
		wantRows(t, found(t, c, v.seats, "a", holdfast.Span[int]{}))
		for page, err := (holdfast.Page[string, void]{}), error(nil); len(page.Rows) == 0; time.Sleep(time.Millisecond) { // a message has no reply
			if page, err = v.owned.Page(c, "ada", holdfast.Span[string]{}); err != nil {
				t.Fatal(err)
			}
		}
		wantRows(t, found(t, c, v.owned, "ada", holdfast.Span[string]{}), "door/b/")
		wantRows(t, found(t, c, v.owned, "ada", holdfast.Span[string]{Before: new("")}))
	})
}

func (v *venue) checkRuns(t *testing.T, c *holdfast.ClientContext) {
	all := holdfast.Span[time.Time]{}
	_, waiting := v.visits.Submit(c, "waits", "empty")
	if n, err := v.visits.Call(c, "ends", "a"); errors.Join(waiting, err) != nil || n != 120 {
		t.Fatalf("got %d, %v, %v; want the count of the activity", n, waiting, err)
	}
	status, _ := v.visits.Status(c, "ends")
	page, err := v.open.Page(c, "completed", holdfast.Span[time.Time]{From: &status.StartedAt})
	if err != nil || len(page.Rows) != 1 || page.Rows[0].Value != "a120" || !page.Rows[0].Order.Equal(status.StartedAt) || string(status.Attributes["seats"]) != "120" {
		t.Fatalf("got %+v, %v for %+v", page, err, status)
	}
	wantRows(t, found(t, c, v.open, "running", all), "visit/waits/")
	if err := v.visits.Terminate(c, "waits"); err != nil {
		t.Fatal(err)
	}
	wantRows(t, found(t, c, v.open, "running", all))
	wantRows(t, found(t, c, v.open, "terminated", all), "visit/waits/")
}

func TestEventWhoseIndexFailsChangesNoneOfItsEntities(t *testing.T) {
	accounts := holdfast.NewEntity[int]("account")
	balances := holdfast.NewView[int, void]("balances")
	credited := holdfast.NewEvent("credited", func(map[string]int) []holdfast.Ref { return []holdfast.Ref{accounts.Ref("a"), accounts.Ref("b")} })
	app := holdfast.NewApp("bank",
		holdfast.On(accounts, credited, func(ctx *holdfast.EventContext[int], amounts map[string]int) error {
			ctx.State += amounts[ctx.Key()]
			return nil
		}),
		holdfast.Index(accounts, balances, 1, func(_ string, balance int, rows *holdfast.Rows[int, void]) {
			if balance > 100 {
				panic("too rich")
			}
			rows.Add("all", balance, void{})
		}))

	deployed(t, func(d *deployment) {
		wantBalances := func(a, b int) {
			d.t.Helper()
			d.wantShown("account/a", fmt.Sprint(a))
			d.wantShown("account/b", fmt.Sprint(b))
			if sum, err := balances.Sum(d.client(), "all", holdfast.Span[int]{}); sum != a+b || err != nil {
				d.t.Errorf("got the sum %d and %v, want %d", sum, err, a+b)
			}
		}
		d.deploy(app)
		d.must(credited.Raise(d.client(), map[string]int{"a": 2, "b": 3}))

		// One index fails at the first entity, and the other when the first has prepared its change.
		for _, amounts := range []map[string]int{{"a": 110, "b": 1}, {"a": 1, "b": 110}} {
			if err := credited.Raise(d.client(), amounts); !errors.Is(err, holdfast.ErrPanic) || !contains(err.Error(), "index of view balances") {
				d.t.Errorf("%v: got %v, want the panic of the index", amounts, err)
			}
			wantBalances(2, 3)
		}

		d.must(credited.Submit(d.client(), map[string]int{"a": 1, "b": 110}))
		d.pass(time.Hour)
		d.want("GET dead-letters", http.StatusOK, "credited")

		d.crash()
		d.deploy(app)
		wantBalances(2, 3)

		d.must(credited.Raise(d.client(), map[string]int{"a": 10, "b": 20}))
		wantBalances(12, 23)
	})
}

func TestBadSpanIsRefusedWithoutARequest(t *testing.T) {
	conn, c := answering()
	for want, err := range map[string]error{
		"the limit is -1":   errorOf(holdfast.NewView[int, void]("v").Page(c, "g", holdfast.Span[int]{Limit: -1})),
		"the order is NaN":  errorOf(holdfast.NewView[float64, void]("v").Count(c, "g", holdfast.Span[float64]{From: new(math.NaN())})),
		"is no UTF-8":       errorOf(holdfast.NewView[string, void]("v").Page(c, "g", holdfast.Span[string]{Before: new("a\xff")})),
		"in the year 10000": errorOf(holdfast.NewView[time.Time, void]("v").Page(c, "g", holdfast.Span[time.Time]{Before: new(yearOf(10000))})),
	} {
		if !errors.Is(err, holdfast.ErrInvalidArgument) || !contains(err.Error(), want) || len(conn.requests) > 0 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func comesBack[O holdfast.Ordered](t *testing.T, orders ...O) {
	for _, want := range orders {
		var got O
		order, err := service.OrderOf(&want)
		if err = errors.Join(err, service.DecodeOrder(order.JSON(), &got)); err != nil || got != want {
			t.Errorf("got %v, %v; want the %T %v", got, err, want, want)
		}
	}
}

func TestOrdersComeBack(t *testing.T) {
	comesBack[int64](t, math.MinInt64, -1, 1<<53+1, math.MaxInt64)
	comesBack[uint64](t, 0, math.MaxUint64)
	comesBack[float32](t, 0.1, -math.MaxFloat32)
	comesBack(t, 0.1, 1e19, math.MaxFloat64)
	comesBack[billStatus](t, 1) // it has a JSON form of its own
	comesBack[walletID](t, "", "a\x00<")
	comesBack(t, time.Time{}, yearOf(9999))
}
