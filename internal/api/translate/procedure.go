package translate

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// procedure carries out an operation that needs several requests to the node. HTTP and the connection in the process
// share it, and differ only in send: the connection adds sessions and retries, which a client of HTTP does by itself.
type procedure func(ctx context.Context, d Door, send sender, p *Parsed, now func() time.Time) (client.Reply, *msg.Error)

// procedureOf returns the procedure of an operation, or nil.
func procedureOf(o client.Operation) procedure {
	switch o {
	case client.PutSchedule, client.DescribeSchedule, client.DeleteSchedule, client.Backfill, client.DropTimes,
		client.PauseSchedule, client.ResumeSchedule, client.RunSchedule, client.RunScheduleIfIdle:
		return exchangeSchedule
	case client.EraseEvents, client.SetTopic:
		return changeTopic
	}
	return nil
}

// sendingTo returns a sender that makes one attempt.
func sendingTo(d Door) sender {
	return func(ctx context.Context, r *msg.Request) msg.Reply { return do(ctx, d, r) }
}

// invokeProcedure is Invoke for an operation with a procedure.
func (c *conn) invokeProcedure(ctx context.Context, carryOut procedure, r client.Request) (client.Reply, error) {
	var unknown bool
	send := func(ctx context.Context, r *msg.Request) (reply msg.Reply) {
		reply, unknown = c.send(ctx, r)
		return reply
	}
	answered, err := carryOut(ctx, c.door, send, &Parsed{Request: r, Traceparent: traceOf(ctx)}, c.retry.Now)
	if err != nil {
		return c.convertReply(ctx, &r, &msg.Request{Target: msg.Ref{Kind: r.Kind, Key: r.Key}}, &msg.Reply{Err: err}, unknown)
	}
	return answered, nil
}
