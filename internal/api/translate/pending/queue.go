package pending

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// Place returns the place of an instance's ticket in its queue, or nil for nil. It has only the queue and
// the key if the queue does not answer or know the ticket.
func Place(ctx context.Context, server Server, holder msg.Ref, t *msg.Ticket) *answer.QueuePlace {
	if t == nil {
		return nil
	}
	place := new(answer.QueuePlace)
	_ = queue.Read(ctx, server, t.Queue, queue.HandlerPlace, &queue.Request{Ticket: queue.TicketID(holder, t.Name)}, place)
	place.Queue, place.Key = t.Queue, t.Key
	return place
}
