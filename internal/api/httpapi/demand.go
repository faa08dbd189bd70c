package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

// DemandPath is the path of the demand.
const DemandPath = "/v1/demand"

// demandEvery is how often a request that waits reads the demand. A pod takes many times as long to start.
const demandEvery = 100 * time.Millisecond

// Demand returns the demand now. Nil means that there is none.
type Demand func() (demand.Answer, *msg.Error)

// ServeHTTP serves GET /v1/demand[?after=STATE&wait=30s], with WaitMaxDefault.
func (d Demand) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(&Handler{demand: d, waitMax: WaitMaxDefault}).serve(w, r, new(parseRequest(r)))
}

func demandRoutes() []route {
	after := described(queryParameter("after", stringSchema), "The member state of an earlier answer: wait while it is the same")
	return []route{
		{row: operations.Demand, summary: "Return the work for pools, KAR and Cloudstate, or wait for a change", label: RouteWatch,
			need: needMetrics, shared: true, takes: []object{after, waitParameter}, gives: returns("The demand, over all nodes", "Demand"), serve: showDemand},
	}
}

func showDemand(c call) (any, *msg.Error) {
	wait, err := c.waitOf(c.values)
	if err != nil {
		return nil, err
	}
	return c.demand.await(c.r.Context(), c.values.Get("after"), time.Now().Add(wait))
}

// await returns the demand when it has another state than after, or at a time.
func (d Demand) await(ctx context.Context, after string, until time.Time) (demand.Answer, *msg.Error) {
	if d == nil {
		return demand.NewMeter().Read(nil), nil
	}
	for {
		a, err := d()
		left := time.Until(until)
		if err != nil || a.State != after || left <= 0 || !retry.Sleep(ctx, min(left, demandEvery)) {
			return a, err
		}
	}
}
