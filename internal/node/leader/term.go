package leader

import (
	"context"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// Host is the part of a Host of package host/raft that confirms replies.
type Host interface {
	Context() context.Context
	Now() (moment uint64)
	HasLedAfter(moment uint64) bool
	Confirm() error
}

// Term is the node of a replica while it leads.
type Term struct {
	Host      Host
	Ingress   *ingress.Ingress
	Frontends http.Handler
}

// errChanging replaces ingress.ErrStopped, after which clients in the process would give up.
var errChanging = msg.Errorf(msg.CodeUnavailable, "the leader of the replicas is changing: try again")

func (t *Term) do(ctx context.Context, r *msg.Request) msg.Reply {
	arrived := t.Host.Now()
	reply := t.Ingress.Do(ctx, r)
	if reply.Err == ingress.ErrStopped {
		return msg.Reply{Err: errChanging}
	}
	if t.Host.HasLedAfter(arrived) {
		return reply
	}
	return t.confirm(reply)
}

// confirm returns a reply when a majority has confirmed the leader, or else an error.
func (t *Term) confirm(reply msg.Reply) msg.Reply {
	if reply.Err != nil && reply.Err.Unknown() {
		return reply // it says nothing about the state
	}
	if err := t.Host.Confirm(); err != nil {
		return interrupted(err)
	}
	return reply
}

func interrupted(cause error) msg.Reply {
	return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%v; the request may have been processed", cause).With(msg.CodeServerLeft)}
}

// Ready implements pool.Door.
func (t *Term) Ready() error { return t.Ingress.Ready() }

// SendHidden implements pool.Door.
func (t *Term) SendHidden(r *msg.Request, w msg.Waiter) (leave func()) {
	return t.Ingress.SendHidden(r, &confirming{t, t.Host.Now(), w})
}

// confirming is a waiter that passes on confirmed replies.
type confirming struct {
	term    *Term
	arrived uint64
	next    msg.Waiter
}

// Answer implements msg.Waiter. It must not wait. Its goroutine ends at the latest with the term.
func (c *confirming) Answer(reply msg.Reply) {
	if c.term.Host.HasLedAfter(c.arrived) {
		c.next.Answer(reply)
		return
	}
	go func() { c.next.Answer(c.term.confirm(reply)) }()
}
