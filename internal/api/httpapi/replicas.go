package httpapi

import (
	"context"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Replicas are the replicas of a log, as operators use them.
type Replicas interface {
	Status(ctx context.Context) (answer.Replicas, *msg.Error)
	Add(ctx context.Context, id uint32, address string) *msg.Error
	Remove(ctx context.Context, id uint32) *msg.Error
}

// noReplicas is Config.Replicas of a server that is no replica.
func noReplicas() (Replicas, *msg.Error) {
	return nil, msg.NotFound("this server is not a replica: replicas are started with --replicas")
}

func replicaRoutes() []route {
	return labelled(RouteOperator, []route{
		{row: operations.ListReplicas, summary: "Return the replicas and their leader",
			anyQuery: true, gives: returns("The replicas as this one sees them", "Replicas"), serve: listReplicas},
		{row: operations.AddReplica, summary: "Add a replica under a new ID",
			takes: []object{required(queryParameter("address", nameSchema))}, gives: done,
			serve: onReplica(func(c call, r Replicas, id uint32) *msg.Error {
				return r.Add(c.r.Context(), id, c.values.Get("address"))
			})},
		{row: operations.RemoveReplica, summary: "Remove a replica for good",
			gives: done, serve: onReplica(func(c call, r Replicas, id uint32) *msg.Error { return r.Remove(c.r.Context(), id) })},
	})
}

func listReplicas(c call) (any, *msg.Error) {
	replicas, err := c.replicas()
	if err != nil {
		return nil, err
	}
	return replicas.Status(c.r.Context())
}

func onReplica(change func(c call, r Replicas, id uint32) *msg.Error) serveFunc {
	return func(c call) (any, *msg.Error) {
		replicas, err := c.replicas()
		if err != nil {
			return nil, err
		}
		id, invalid := strconv.ParseUint(c.path.text(0), 10, 32)
		if invalid != nil || id == 0 {
			return nil, msg.Invalid("the replica is %q, want its number", c.path.text(0))
		}
		return nil, change(c, replicas, uint32(id))
	}
}
