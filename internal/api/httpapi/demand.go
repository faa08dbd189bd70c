package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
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
	(&Handler{demand: d, waitMax: WaitMaxDefault}).serveDemand(w, r)
}

func (h *Handler) serveDemand(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	values, err := parameters(r, "after", "wait")
	if err != nil {
		return writeError(w, err)
	}
	wait, err := h.waitOf(values)
	if err != nil {
		return writeError(w, err)
	}
	a, err := h.demand.await(r.Context(), values.Get("after"), time.Now().Add(wait))
	if err != nil {
		return writeError(w, err)
	}
	text, _ := answer.Encode(a) // texts and numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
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
