//go:build integration && unix

package teams

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// This file has all the code that a split adds.

// remote returns the part with which an application reaches the kinds of another team.
func remote(name string, callee team, c *holdfast.Client) holdfast.Part {
	kinds := map[team][]holdfast.RemoteKind{
		orders:   {diaries.Entity, order},
		payments: {accounts.Entity, vouchers},
		shipping: {depots.Entity, shipment.Workflow, express.Workflow, freight.Workflow, customs, tour, tracker, lockers, relabel},
	}
	return holdfast.Remote(name, c, kinds[callee]...)
}

func withCallees(apps ...*holdfast.App) holdfasttest.Option { return holdfasttest.Remotes(apps...) }
