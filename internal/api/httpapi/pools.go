package httpapi

import (
	"context"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// PoolsPath is the path of the pools of workers.
const PoolsPath = "/v1/pools"

// Pools returns the pools of workers. Nil means that there are none.
type Pools func(context.Context) (answer.Pools, *msg.Error)

// ServeHTTP serves GET /v1/pools.
func (p Pools) ServeHTTP(w http.ResponseWriter, r *http.Request) { p.serve(w, r) }

func (p Pools) serve(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	_, err := parameters(r)
	status := answer.Pools{Pools: []answer.Pool{}}
	if err == nil && p != nil {
		status, err = p(r.Context())
	}
	if err != nil {
		return writeError(w, err)
	}
	text, _ := answer.Encode(status) // texts and numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
}
