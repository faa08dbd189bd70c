package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
	"github.com/holdfast-io/holdfast/internal/testkit/world/trace"
)

// call is a request in progress, with the client that waits for the reply.
type call struct {
	world   *World
	client  *Client
	request *msg.Request
	number  int
	sent    time.Duration
	bare    bool     // it has no identity, so its client must not retry
	process *process // that has the request; nil: none
	leave   func()   // tells that process that the client has gone
	reply   msg.Reply
	ended   bool
}

const (
	// networkMax bounds the time that a request or a reply takes.
	networkMax = 400 * time.Microsecond
	// breakMax bounds the time until a client notices a broken connection.
	breakMax = 2 * time.Second
)

// Errors that arise at the client.
var (
	errBroken = msg.Errorf(msg.CodeUnavailable, "connection broken; the request may have been processed")
	errClosed = msg.Errorf(msg.CodeUnavailable, "connection refused")
	errGone   = msg.Errorf(msg.CodeCancelled, "the caller stopped waiting; the request may still be processed")
	errLate   = msg.Errorf(msg.CodeDeadlineExceeded, "no reply before the deadline; the request may still be processed")
)

// The directions in which the network may be cut.
const (
	toProcess = iota
	toClient
)

// cutMax bounds the time that the network is cut.
const cutMax = 5 * time.Second

// cut cuts the network in one direction for some time.
func (w *World) cut() {
	details := w.faults.Details()
	direction := details.IntN(len(w.cuts))
	w.cuts[direction] = w.clock + time.Duration(details.Int64N(int64(cutMax)))
	w.trace.Line(w.clock, "fault: nothing arrives at the %s until %v", [...]string{"process", "clients"}[direction], w.cuts[direction])
}

// networkTime returns how long a request or a reply takes.
func (w *World) networkTime() time.Duration {
	if w.faults.Happen(fault.Delay) {
		return w.faults.Time(cutMax)
	}
	return w.brief(networkMax)
}

// send sends a request to the process, with all that faults do to it.
func (w *World) send(c *call) {
	w.calls, c.sent = append(w.calls, c), w.clock
	if w.trace.On() {
		w.trace.Line(w.clock, "%s: request %d, %s %s %s", c.client.Name, c.number, c.request.Target, c.request.Handler, trace.Value(c.request.Payload.Body))
	}
	if !c.bare && w.faults.Happen(fault.Repeat) {
		again := *c.request
		w.after(w.brief(w.faults.Time(breakMax)+1), nil, func() {
			w.trace.Line(w.clock, "fault: request %d arrives twice", c.number)
			if p := w.anyProcess(); p != nil {
				p.accept(func() { c.enter(p, &again, discard{}) })
			}
		})
	}
	if !c.client.Stays && w.faults.Happen(fault.Vanish) {
		w.after(w.faults.Time(5*time.Millisecond), nil, func() { c.giveUp(errGone) })
	}
	if w.faults.Happen(fault.Cut) {
		w.cut()
	}
	if w.faults.Happen(fault.LostRequest) || w.clock < w.cuts[toProcess] {
		w.trace.Line(w.clock, "fault: request %d is lost", c.number)
		w.after(w.brief(breakMax), nil, func() { c.end(msg.Reply{Err: errBroken}) })
		return
	}
	w.after(w.networkTime(), nil, func() {
		if !c.ended {
			c.arrive()
		}
	})
}

// arrive gives a request to the process of any machine.
func (c *call) arrive() {
	p := c.world.anyProcess()
	if p == nil {
		c.end(msg.Reply{Err: errClosed})
		return
	}
	c.process = p
	p.accept(func() { c.leave = c.enter(p, c.request, c) })
}

// enter gives the request or its repeat to the ingress of a process.
func (c *call) enter(p *process, r *msg.Request, w msg.Waiter) (leave func()) {
	if c.client.frontend || r.Hidden {
		return p.ingress.SendHidden(r, w)
	}
	if isForLetter(r) {
		return p.ingress.SendForLetter(r, w)
	}
	return p.ingress.Send(r, w)
}

// isForLetter reports whether a request names a dead letter. Its id does not tell which partition replies.
func isForLetter(r *msg.Request) bool {
	return r.Operation == msg.OperationRedeliver || r.Operation == msg.OperationDiscard
}

// anyProcess returns the process of a random machine, or nil if that has none.
func (w *World) anyProcess() *process {
	if len(w.machines) == 1 {
		return w.machines[0].process
	}
	return w.machines[w.random.IntN(len(w.machines))].process
}

// accept runs code of the ingress. A node that pauses must not forward anything, so it runs the
// code later.
func (p *process) accept(do func()) {
	if p.node == nil {
		do()
		return
	}
	p.quiet.after(0, do)
}

// strip removes the session from the first attempt of a request if fault.Bare happens.
func (c *call) strip() {
	id, client := c.request.Identity, c.client
	first := id != client.last && id.SessionNumber > 0
	client.last = id
	if c.bare = c.world.center != nil && first && !client.Stays && c.world.faults.Happen(fault.Bare); c.bare {
		c.request.Identity = msg.Identity{}
	}
}

// discard drops the reply to a request that arrived twice.
type discard struct{}

var _ msg.Waiter = discard{}

func (discard) Answer(msg.Reply) {}

var _ msg.Waiter = (*call)(nil)

// Answer implements msg.Waiter: it sends the reply to the client, with all that
// faults do to it.
func (c *call) Answer(r msg.Reply) {
	w := c.world
	if w.doomed() || c.ended {
		return
	}
	if r.Err == nil && r.Invocation == c.request.Invocation && !isForLetter(c.request) {
		w.watch.replied(r.Invocation, c.sent)
	}
	if r.Err == ingress.ErrStopped {
		r.Err = errClosed // ErrStopped is for clients in the same process
	}
	if w.faults.Happen(fault.LostAnswer) || w.clock < w.cuts[toClient] {
		w.trace.Line(w.clock, "fault: the answer to request %d is lost", c.number)
		w.after(w.brief(breakMax), nil, func() { c.end(msg.Reply{Err: errBroken}) })
		return
	}
	w.after(w.networkTime(), nil, func() { c.end(r) })
}

// end gives the client a reply, unless it has one.
func (c *call) end(r msg.Reply) {
	if c.ended {
		return
	}
	if r.Err == msg.ErrHeld {
		r.Err = c.turnAway()
	}
	if c.bare && r.Err != nil && r.Err.Retryable() {
		r.Err = errGone
	}
	c.ended, c.reply = true, r
	w := c.world
	w.calls = slices.DeleteFunc(w.calls, func(o *call) bool { return o == c })
	if r.Err == nil {
		w.result.Answers++
	}
	if w.trace.On() {
		w.trace.Line(w.clock, "%s: answer %d, %s", c.client.Name, c.number, described(&r))
	}
	c.client.resume()
}

func described(r *msg.Reply) string {
	if r.Err != nil {
		return r.Err.Error()
	}
	return trace.Value(r.Payload.Body)
}

// giveUpAfter plans the timeout of a request. It looks at the client's first deadline before a later one: even an idle event
// ends a lull, so heartbeats would otherwise change the trace of an attempt that has not needed them.
func (c *call) giveUpAfter(d time.Duration) {
	w := c.world
	first := c.client.firstDeadline - w.clock
	if first <= 0 || first >= d {
		w.after(d, nil, func() { c.giveUp(errLate) })
		return
	}
	w.after(first, nil, func() {
		if !c.ended {
			c.giveUpAfter(d - first)
		}
	})
}

// giveUp ends the client's wait with an error, and tells the node.
func (c *call) giveUp(err *msg.Error) {
	if c.ended {
		return
	}
	if c.process != nil {
		c.process.accept(func() { c.leave() })
	}
	c.end(msg.Reply{Err: err})
}

// breakCalls gives an error to every client whose request was in the process that
// has died.
func (w *World) breakCalls(p *process) {
	for _, c := range w.calls {
		if c.process == p {
			c.process = nil
			w.after(w.brief(10*time.Millisecond), nil, func() { c.end(msg.Reply{Err: errBroken}) })
		}
	}
}
