package server

import (
	"context"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file tells the forwarded calls that will be answered from those that may wait for hours. It asks their owners
// for the details of the entities.

// isAnsweredElsewhere reports whether another server works on a call that this one has forwarded. A wait for a run
// does not count, because a run has no details, and neither does an owner that is silent for quietMax.
func isAnsweredElsewhere(ctx context.Context, n running) bool {
	ctx, cancel := context.WithTimeout(ctx, quietMax)
	defer cancel()
	for target := range n.Forwarded() {
		reply := n.Door().Do(ctx, &msg.Request{Operation: msg.OperationDetails, Target: target, Bare: true})
		if reply.Details != nil && advancesCalls(reply.Details.Queue) {
			return true
		}
	}
	return false
}

// advancesCalls reports whether an entity with these inputs works on a request from outside, or will get to all of
// them. The calls of a lock's holder have a sender, and do not help the callers behind the lock.
func advancesCalls(inputs []msg.Queued) bool {
	if len(inputs) > 0 && inputs[0].Obstacle == msg.ObstacleRuns && inputs[0].Sender.Kind == "" {
		return true
	}
	return !slices.ContainsFunc(inputs, func(in msg.Queued) bool {
		return in.Obstacle == msg.ObstacleLock || in.Obstacle == msg.ObstacleEvent || in.Obstacle == msg.ObstacleDeferred || in.Obstacle == msg.ObstacleParked
	})
}
