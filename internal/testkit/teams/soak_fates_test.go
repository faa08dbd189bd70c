//go:build integration && unix

package teams

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the ways in which a purchase of the soak ends: its code, the operator's part, and the right values.

type fate struct {
	name    string
	ship    func(ctx flow, number int) (string, error)
	operate func(*stage) // nil if the purchase needs no operator

	outcome, depot string
	run            string // as lastRun describes it
	refunds        bool   // a compensation adds the number of the purchase to a total of shipping
}

const (
	cancelledRun = "run 1 cancelled, cancelled by operator"
	restartedRun = "run 2 completed, restarted by operator"
)

var fates = []fate{{
	name:    "shipped at once",
	ship:    func(ctx flow, _ int) (string, error) { return shipment.Call(ctx, ctx.ID(), parcel{Item: "book"}) },
	outcome: "completed: book", depot: "packed book", run: "run 1 completed",
}, {
	name:    "delivered later",
	ship:    scanLater("delivered"),
	outcome: "completed: book delivered", depot: "packed book, delivered", run: "run 1 completed",
}, {
	name:    "lost",
	ship:    scanLater("lost"),
	outcome: "failed: lost", depot: "packed book, lost, recalled", run: "run 1 failed",
}, {
	name:    "recalled by its own code",
	ship:    cancelWhenPacked,
	outcome: "completed: cancelled", depot: "packed book, recalled", run: "run 1 completed",
}, {
	name: "cancelled while its child waits",
	ship: bookAndShip,
	operate: func(s *stage) {
		s.wantDepot("booked, packed book")
		s.must(purchase.Cancel(s.orders(), s.id))
	},
	outcome: "failed: cancelled", depot: "booked, packed book, recalled, refunded", run: cancelledRun, refunds: true,
}, {
	name: "cancelled in a slow activity",
	ship: func(ctx flow, number int) (string, error) {
		if err := bookDepot(ctx, number); err != nil {
			return "", err
		}
		return "", errorOf(creditCheck.Call(ctx, holdfast.None))
	},
	operate: func(s *stage) {
		s.awaitText("the open steps", "credit-check running", s.openSteps)
		s.must(purchase.Cancel(s.orders(), s.id))
	},
	outcome: "failed: cancelled", depot: "booked, refunded", run: cancelledRun, refunds: true,
}, {
	// Only a run that waits for the outcome of the call learns that it has something to undo.
	name: "cancelled in a slow call",
	ship: func(ctx flow, number int) (string, error) {
		if _, err := loadCargo.Call(ctx, ctx.ID(), holdfast.None); err != nil {
			return "", err
		}
		refundOnFailure(ctx, number)
		return shipment.Call(ctx, ctx.ID(), parcel{Item: "book"})
	},
	operate: func(s *stage) {
		s.awaitText("the open steps", "load", s.openSteps)
		s.must(purchase.Cancel(s.orders(), s.id))
		s.sleep(slowTime)
		s.must(errorOf(docks.enter.Call(s.shipping(), s.id, "cleared")))
		s.wantPage(page{shipping, docks, s.id, "cleared, loaded"})
	},
	outcome: "failed: cancelled", depot: "refunded", run: cancelledRun, refunds: true,
}, {
	name: "restarted with its failed child",
	ship: bookAndShip,
	operate: func(s *stage) {
		s.wantDepot("booked, packed book")
		s.scan("lost")
		s.awaitFailure("lost")

		s.must(purchase.RestartWith(s.orders(), s.id, holdfast.RestartOptions{From: holdfast.FailedStep, Force: true, RestartChildren: true}))
		s.wantDepot("booked, packed book, lost, recalled, refunded, booked, packed book")
		s.scan("delivered")
	},
	outcome: "completed: book delivered", depot: "booked, packed book, lost, recalled, refunded, booked, packed book, delivered",
	run: restartedRun, refunds: true,
}, {
	name: "restarted after its completed child",
	ship: func(ctx flow, _ int) (string, error) {
		result, err := shipment.Call(ctx, ctx.ID(), oneScan)
		if err != nil {
			return "", err
		}
		return result, errorOf(depots.enter.Call(ctx, ctx.ID()+"/invoice", "sent"))
	},
	operate: func(s *stage) {
		invoice := s.id + "/invoice"
		s.wantDepot("packed book")
		s.must(errorOf(depots.setClosed.Call(s.shipping(), invoice, true)))
		s.scan("delivered")
		s.awaitFailure("closed")

		s.must(errorOf(depots.setClosed.Call(s.shipping(), invoice, false)))
		s.must(purchase.RestartWith(s.orders(), s.id, holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		s.wantPage(page{shipping, depots, invoice, "sent"})
	},
	outcome: "completed: book delivered", depot: "packed book, delivered", run: restartedRun,
}}

func fateOf(number int) fate { return fates[number%len(fates)] }

// transitTime lets each kill find remote pollers that wait.
const transitTime = 2 * time.Second

func scanLater(scan string) func(flow, int) (string, error) {
	return func(ctx flow, _ int) (string, error) {
		shipped := shipment.Start(ctx, ctx.ID(), oneScan)
		if err := ctx.Sleep(transitTime); err != nil {
			return "", err
		}
		shipment.scan.Send(ctx, ctx.ID(), scan)
		return shipped.Await(ctx)
	}
}

func cancelWhenPacked(ctx flow, _ int) (string, error) {
	scope, stop := ctx.WithCancel()
	shipped := shipment.Start(scope, ctx.ID(), oneScan)

	// An earlier cancellation could leave the book empty.
	for entries := ""; entries == ""; {
		err := ctx.Sleep(transitTime)
		if err == nil {
			entries, err = depots.list.Call(ctx, ctx.ID(), holdfast.None)
		}
		if err != nil {
			return "", err
		}
	}

	stop()
	return codeOf(errorOf(shipped.Await(ctx))), nil
}

func bookAndShip(ctx flow, number int) (string, error) {
	if err := bookDepot(ctx, number); err != nil {
		return "", err
	}
	return shipment.Call(ctx, ctx.ID(), oneScan)
}

// bookDepot is the step that the refund undoes. A restart begins here, and so repeats none of the requests of buy.
func bookDepot(ctx flow, number int) error {
	if _, err := depots.enter.Call(ctx, ctx.ID(), "booked"); err != nil {
		return err
	}
	refundOnFailure(ctx, number)
	return nil
}

func refundOnFailure(ctx flow, number int) {
	ctx.OnFailure(func(ctx flow) error {
		if _, err := depots.enter.Call(ctx, ctx.ID(), "refunded"); err != nil {
			return err
		}
		return errorOf(offices[shipping].add.Call(ctx, "refunded", number))
	})
}

func (s *stage) awaitFailure(code string) {
	s.await("purchase "+s.id, "failed: "+code, func() string { return outcomeOf(s.orders(), purchase, s.id) })
}

// openSteps lists the steps for which the purchase waits, with their states.
func (s *stage) openSteps() string {
	status, err := purchase.Status(s.orders(), s.id)
	s.must(err)

	var steps []string
	for _, step := range status.Pending {
		steps = append(steps, step.Name+" "+step.State)
	}
	return fmt.Sprintf("%s: %q", s.id, steps)
}

// lastRun returns the server's account of the purchase. It shows that the operator's request has had its effect, and only once.
func (s *stage) lastRun() string {
	runs, err := purchase.Runs(s.orders(), s.id)
	s.must(err)

	last := runs[len(runs)-1]
	text := fmt.Sprintf("run %d %s", last.Count, last.Status)
	if caller := last.RestartedBy.Caller; caller != "" {
		text += ", restarted by " + caller
	}
	if caller := last.CancelledBy.Caller; caller != "" {
		text += ", cancelled by " + caller
	}
	return text
}
