// Package workshop repairs watches for the shop. It has what the orders lack: a queue, a pool, a signal, an attribute and a view.
//
// Invariant 1: the workshop has one bench, so the next repair begins when the customer has collected the watch.
package workshop

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Pool is the pool whose workers mend the watches.
const Pool = "watchmakers"

// Watch is the input of a repair.
type Watch struct {
	Customer string `json:"customer"`
	Fault    string `json:"fault"`
}

// The handles.
var (
	Repairs  = holdfast.NewWorkflow[Watch, string]("repair", holdfast.Doc("Mends a watch, and keeps it until it is collected."))
	Collect  = holdfast.NewSignal[holdfast.Void](Repairs, "collect", holdfast.Doc("Hands the watch back, which frees the bench."))
	Customer = holdfast.NewAttribute[string](Repairs, "customer")
	Mend     = holdfast.NewActivity[string, string]("mend")

	Bench     = holdfast.NewQueue("bench")
	RepairsOf = holdfast.NewView[string, string]("repairs-of", holdfast.Doc("The repairs of each customer."))
)

const retention = 30 * 24 * time.Hour

// Parts returns the parts that the workshop adds to an application.
func Parts() holdfast.Parts {
	return holdfast.Parts{
		Repairs.Handle(repair).Retain(retention),
		Mend.Handle(mend, holdfast.Pool(Pool)),
		Bench.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		Repairs.InQueue(Bench, func(w Watch) holdfast.Ticket { return holdfast.Ticket{Key: w.Customer} }),
		holdfast.IndexRuns(Repairs, RepairsOf, 1, func(run holdfast.RunInfo, w Watch, rows *holdfast.Rows[string, string]) {
			if w.Customer != "" { // a group has a name
				rows.Add(w.Customer, run.ID, w.Fault)
			}
		}),
	}
}

func repair(ctx *holdfast.WorkflowContext, w Watch) (string, error) {
	Customer.Set(ctx, w.Customer)
	report, err := Mend.Call(ctx, w.Fault)
	if err != nil {
		return "", err
	}
	_, err = Collect.Receive(ctx).Await(ctx)
	return report, err
}

func mend(_ context.Context, fault string) (string, error) { return "mended: " + fault, nil }

// Open takes in the first watches. A repair that exists stays as it is.
func Open(c *holdfast.ClientContext) error {
	_, first := Repairs.Submit(c, "r-1", Watch{Customer: "ada", Fault: "it runs late"})
	_, second := Repairs.Submit(c, "r-2", Watch{Customer: "bob", Fault: "the glass is cracked"})
	_, third := Repairs.Submit(c, "r-3", Watch{Customer: "ada", Fault: "it has stopped"})
	return errors.Join(first, second, third)
}
