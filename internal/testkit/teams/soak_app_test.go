//go:build integration && unix

package teams

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the two applications of the soak, which call each other.

// total stands for the numbers of many purchases. Unlike a book it does not grow, so it can last for the whole soak.
// The sum shows a loss even if a repeat has made up the count.
type total struct{ Count, Sum int }

// office has the kinds that both applications serve, each under names of its own.
type office struct {
	totals holdfast.Entity[string, total]
	add    holdfast.Update[string, total, int, holdfast.Void]
	heap   holdfast.Read[string, total, holdfast.Void, uint64] // the bytes that a garbage collection leaves
	touch  holdfast.Update[string, total, holdfast.Void, holdfast.Void]

	collector holdfast.Workflow[holdfast.Void, holdfast.Void]
	collect   holdfast.Signal[int]
}

func newOffice(of team) office {
	totals := holdfast.NewEntity[total](string(of) + "-total")
	collector := holdfast.NewWorkflow[holdfast.Void, holdfast.Void](string(of) + "-collector")
	return office{
		totals: totals, add: holdfast.NewUpdate[int, holdfast.Void](totals, "add"), heap: holdfast.NewRead[holdfast.Void, uint64](totals, "heap"),
		touch:     holdfast.NewUpdate[holdfast.Void, holdfast.Void](totals, "touch"),
		collector: collector, collect: holdfast.NewSignal[int](collector, "collect", holdfast.StartsRun()),
	}
}

// collectorIDs is so small that each ID gets a new run before its last one has expired.
const collectorIDs = 3

var (
	offices  = map[team]office{orders: newOffice(orders), shipping: newOffice(shipping)}
	purchase = holdfast.NewWorkflow[int, string]("purchase")

	// These are the slow steps: an activity of orders, and an update of shipping.
	creditCheck = holdfast.NewActivity[holdfast.Void, holdfast.Void]("credit-check")
	docks       = newBooks("dock")
	loadCargo   = holdfast.NewUpdate[holdfast.Void, int](docks.Entity, "load")
)

// parts binds a collector that passes its signals on to the totals of the other office.
func (o office) parts(other office, retention time.Duration) holdfast.Parts {
	return holdfast.Parts{
		o.totals.Options(holdfast.EntityOptions[total]{IdleTTL: retention}),
		o.add.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[total], number int) error {
			ctx.State.Count++
			ctx.State.Sum += number
			return nil
		})),
		o.touch.Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[total]) error {
			ctx.State.Count++
			return nil
		})),
		o.heap.Handle(holdfast.NoInput(func(*holdfast.ReadContext[total]) (uint64, error) {
			var stats runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&stats)
			return stats.HeapAlloc, nil
		})),
		o.collector.Handle(holdfast.Plain(func(ctx flow) error {
			number, err := o.collect.Receive(ctx).Await(ctx)
			if err != nil {
				return err
			}
			return errorOf(other.add.Call(ctx, "collected", number))
		})).Retain(retention),
	}
}

func (r role) soakApp() *holdfast.App {
	front, back := offices[orders], offices[shipping]
	if r.App == orders {
		return holdfast.NewApp(string(orders), front.parts(back, r.Retention), purchase.Handle(buy).Retain(r.Retention),
			creditCheck.Handle(checkCredit, holdfast.Retry{Max: slowTime}),
			holdfast.Remote(string(shipping), r.dial(shipping), back.totals, back.collector, depots.Entity, docks.Entity, shipment.Workflow, tracker))
	}

	return holdfast.NewApp(string(shipping), back.parts(front, r.Retention),
		depots.parts(), depots.Options(holdfast.EntityOptions[book]{IdleTTL: r.Retention}),
		docks.parts(), docks.Options(holdfast.EntityOptions[book]{IdleTTL: r.Retention}), loadCargo.Handle(holdfast.NoInput(loadWhenCleared)),
		shipment.Handle(shipment.ship).Retain(r.Retention),
		tracker.Handle(holdfast.Plain(track)).Retain(r.Retention),
		holdfast.Remote(string(orders), r.dial(orders), front.totals))
}

// buy makes each kind of request to shipping, with keys of its own and with keys that all purchases share.
func buy(ctx flow, number int) (string, error) {
	back := offices[shipping]
	depots.enter.Send(ctx, ctx.ID()+"/stock", "reserved")
	back.add.Send(ctx, "sent", number)
	sighting.Send(ctx, ctx.ID()+"/route", "announced")
	for _, app := range []team{orders, shipping} {
		offices[app].collect.Send(ctx, fmt.Sprint(number%collectorIDs), number)
	}

	if _, err := depots.enter.Call(ctx, ctx.ID()+"/stock", "taken"); err != nil {
		return "", err
	}
	if _, err := back.add.Call(ctx, "called", number); err != nil {
		return "", err
	}
	return fateOf(number).ship(ctx, number)
}

// slowTime is the time for which a slow step keeps its caller waiting between two attempts, or in one.
const slowTime = time.Second

// checkCredit is slow and never succeeds, so a cancellation finds its step open however late it comes.
func checkCredit(context.Context, holdfast.Void) (holdfast.Void, error) {
	time.Sleep(slowTime)
	return holdfast.None, holdfast.ErrUnavailable
}

// loadWhenCleared says "later" until the dock has an entry. Its caller's request goes through the queue of repeats meanwhile.
func loadWhenCleared(ctx bookContext) (int, error) {
	if len(ctx.State.Entries) == 0 {
		return 0, holdfast.RetryAfter(errSoldOut, slowTime)
	}
	return enter(ctx, "loaded")
}

// retainRemoteChildren shortens the seven days for which a caller keeps its remote children. No setting does that, so it takes
// the place of the tracer, which may wrap the program. Remote outboxes and remote pollers must still go by themselves.
func retainRemoteChildren(retention time.Duration) server.Option {
	wrap := func(p program.Program) program.Program {
		d := p.Describe()
		d.Kinds = slices.Clone(d.Kinds)
		for i := range d.Kinds {
			if d.Kinds[i].IsRemoteChild() {
				d.Kinds[i].Retention = retention
			}
		}
		return described{p, d}
	}
	return func(c *server.Config) {
		c.Trace = func(program.Description) (func(program.Program) program.Program, func(context.Context) error, error) {
			return wrap, func(context.Context) error { return nil }, nil
		}
	}
}

// described is a program with another description.
type described struct {
	program.Program
	description program.Description
}

func (d described) Describe() program.Description { return d.description }
