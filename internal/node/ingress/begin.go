package ingress

import (
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Call is a call of a handler for which no goroutine waits. The caller sets its exported fields.
type Call struct {
	Request msg.Request // belongs to the partition from Begin until a reply without an error
	Waiter  msg.Waiter  // gets one reply, from any goroutine, possibly before Begin returns

	// These are copies from Request, which the caller may read at any time.
	Operation msg.Operation
	Target    msg.Ref
	Handler   string

	sent sent
}

// Begin is Do without the wait, for a request that runs a handler of an entity. The caller calls
// End once. If Do would refuse the request, Begin sends nothing and reports false.
func (i *Ingress) Begin(c *Call) bool {
	r := &c.Request
	i.inflight.Add(1)
	to := i.resolve(r)
	if to.handler == nil || i.admitTo(to, r) != nil {
		i.inflight.Add(-1)
		return false
	}
	p := msg.PartitionOf(r.Target, to.served.kind.Affinity, i.config.Partitions)
	i.name(p, r)
	c.sent = sent{p, r.Invocation, c.Waiter}
	i.config.Command(p, msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: c.Waiter})
	return true
}

// End ends a call of Begin. If it has no reply, the request continues, its waiter may still get the
// reply, and the caller must not use the Call again.
func (i *Ingress) End(c *Call, replied bool) {
	if !replied {
		i.abandon(&c.sent)
	}
	i.inflight.Add(-1)
}

// Broken returns a channel that Fail closes. Calls of Begin may get no reply after that.
func (i *Ingress) Broken() <-chan struct{} { return i.broken }

// ErrLeft is the result of a call whose caller has stopped waiting.
var ErrLeft = msg.Errorf(msg.CodeCancelled, "the caller stopped waiting; the request may still be processed")
