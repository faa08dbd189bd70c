package httpapi

import (
	"context"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// PoolsPath is the path of the pools of workers.
const PoolsPath = "/v1/pools"

// Pools returns the pools of workers. Nil means that there are none.
type Pools func(context.Context) (answer.Pools, *msg.Error)

// ServeHTTP serves GET /v1/pools.
func (p Pools) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(&Handler{pools: p}).serve(w, r, new(parseRequest(r)))
}

func poolRoutes() []route {
	return []route{
		{row: operations.ListPools, summary: "Return the pools with their workers and attempts", label: RouteOperator,
			gives: returns("The pools, over all nodes", "Pools"), serve: listPools},
	}
}

func listPools(c call) (any, *msg.Error) {
	if c.pools == nil {
		return answer.Pools{Pools: []answer.Pool{}}, nil
	}
	return c.pools(c.r.Context())
}
