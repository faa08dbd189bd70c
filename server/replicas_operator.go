package server

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/replica"
)

// changeMax is how long a change of the members waits for a majority.
const changeMax = 10 * time.Second

// Status implements httpapi.Replicas.
func (n *replicaNode) Status(ctx context.Context) (answer.Replicas, *msg.Error) {
	s, err := n.replica.Status(ctx)
	status := answer.Replicas{Replica: int(s.Self), Leader: int(s.Leader), Term: s.Term, Problem: s.Problem}
	for _, m := range s.Members {
		status.Members = append(status.Members, answer.Replica{
			ID: int(m.ID), Address: m.Address, Role: string(m.Role), Frame: uint64(m.Frame), Problem: m.Problem,
		})
	}
	if waits := n.door.Ready(); status.Problem == "" && waits != nil {
		status.Problem = waits.Error()
	}
	return status, operatorError(err)
}

// Add implements httpapi.Replicas.
func (n *replicaNode) Add(ctx context.Context, id uint32, address string) *msg.Error {
	if err := checkKeys(address); err != nil && !n.server.config.Access.Insecure {
		return msg.Invalid("%v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	return operatorError(n.replica.Add(ctx, replica.ID(id), address))
}

// Remove implements httpapi.Replicas.
func (n *replicaNode) Remove(ctx context.Context, id uint32) *msg.Error {
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	return operatorError(n.replica.Remove(ctx, replica.ID(id)))
}

func operatorError(err error) *msg.Error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrInvalidChange):
		return msg.Invalid("%v", err)
	}
	return msg.Errorf(msg.CodeUnavailable, "%v", err)
}
