package holdfasttest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// simulatedClient is a client of a simulation.
type simulatedClient interface {
	Conn() client.Conn
	Sleep(time.Duration)
	Pass(time.Duration)
}

// clientContext is the context of a client, with which World finds the client.
type clientContext struct {
	context.Context
	client simulatedClient
}

type clientKey struct{}

func (c clientContext) Value(key any) any {
	if key == (clientKey{}) {
		return c.client
	}
	return c.Context.Value(key)
}

// clientOf returns the client of a context that Do has made. It panics for any other
// context.
func clientOf(c *holdfast.ClientContext, method string) simulatedClient {
	own, ok := c.Value(clientKey{}).(simulatedClient)
	if !ok {
		panic("holdfasttest: " + method + " needs the context that Do passes to its function")
	}
	return own
}

// Sleep pauses a client in virtual time, also for years. Timers fire and faults continue meanwhile.
// The time does not count against [Patience].
func (w *World) Sleep(c *holdfast.ClientContext, d time.Duration) { clientOf(c, "Sleep").Pass(d) }

// UntilAnswered returns a client that repeats each request until the server replies:
//
//	left, err := Take.Call(w.UntilAnswered(c), "shelf", "alice")
//
// So it returns no ErrUnavailable. All repetitions have one idempotency key, and the
// request is done once.
func (w *World) UntilAnswered(c *holdfast.ClientContext) *holdfast.ClientContext {
	own := clientOf(c, "UntilAnswered")
	return holdfast.NewClient(&persistent{w, own}).With(c.Context)
}

// persistent is a connection that repeats requests until the server replies.
type persistent struct {
	world  *World
	client simulatedClient
}

var _ client.Conn = (*persistent)(nil)

// repeatAfter is the pause before a client repeats a request. Its connection has already
// repeated it for a minute.
const repeatAfter = time.Second

// Invoke implements client.Conn.
func (p *persistent) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	if r.IdempotencyKey == "" && r.Operation.Changes() {
		p.world.keys++
		r.IdempotencyKey = fmt.Sprintf("until-answered-%d", p.world.keys)
	}
	for {
		reply, err := p.client.Conn().Invoke(ctx, r)
		var failure *client.Error
		if !errors.As(err, &failure) || !failure.Retryable && !failure.Unknown {
			return reply, err
		}
		p.client.Sleep(repeatAfter)
	}
}
