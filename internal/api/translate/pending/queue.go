package pending

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// placeWaitMax bounds the wait for a queue, whose log group may be away while that of the run serves.
const placeWaitMax = 500 * time.Millisecond

// Place returns the place of an instance's ticket in its queue, or nil for nil. It has only the queue and
// the key if the queue does not answer in time or know the ticket.
func Place(ctx context.Context, server Server, holder msg.Ref, t *msg.Ticket) *answer.QueuePlace {
	return silentQueues{}.place(ctx, server, holder, t)
}

// silentQueues has the queues that have failed to answer.
type silentQueues map[string]bool

// place is Place, but asks no silent queue.
func (s silentQueues) place(ctx context.Context, server Server, holder msg.Ref, t *msg.Ticket) *answer.QueuePlace {
	if t == nil {
		return nil
	}
	place := new(answer.QueuePlace)
	if !s[t.Queue] {
		ctx, cancel := context.WithCancel(ctx) // a simulation would take a deadline for its own time
		defer cancel()
		defer time.AfterFunc(placeWaitMax, cancel).Stop()
		s[t.Queue] = queue.Read(ctx, server, t.Queue, queue.HandlerPlace, &queue.Request{Ticket: queue.TicketID(holder, t.Name)}, place) != nil
	}
	place.Queue, place.Key = t.Queue, t.Key
	return place
}
