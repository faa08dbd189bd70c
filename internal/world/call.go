package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/ingress"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/world/fault"
)

// call is a request in progress, with the client that waits for the reply.
type call struct {
	world   *World
	client  *Client
	request *msg.Request
	number  int
	leave   func() // tells the node that the client has gone; nil: the request has not arrived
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
	w.calls = append(w.calls, c)
	if w.trace.On() {
		w.trace.Line(w.clock, "%s: request %d, %s %s %s", c.client.Name, c.number, c.request.Target, c.request.Handler, c.request.Payload.Body)
	}
	if w.faults.Happen(fault.Repeat) {
		again := *c.request
		w.after(w.brief(w.faults.Time(breakMax)+1), nil, func() {
			w.trace.Line(w.clock, "fault: request %d arrives twice", c.number)
			w.arrive(&again, discard{})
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
		if c.ended {
			return
		}
		if leave := w.arrive(c.request, c); leave != nil {
			c.leave = leave
			return
		}
		c.end(msg.Reply{Err: errClosed})
	})
}

// arrive gives a request to the process. It returns nil if there is none.
func (w *World) arrive(r *msg.Request, to msg.Waiter) (leave func()) {
	p := w.process
	if p == nil {
		return nil
	}
	left := p.ingress.Send(r, to)
	return func() {
		if w.process == p {
			left()
		}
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
	if w.storage.doomed() || c.ended {
		return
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
	return string(r.Payload.Body)
}

// giveUp ends the client's wait with an error, and tells the node.
func (c *call) giveUp(err *msg.Error) {
	if c.ended {
		return
	}
	if c.leave != nil {
		c.leave()
	}
	c.end(msg.Reply{Err: err})
}

// breakCalls gives an error to every client whose request was in the process that
// has died.
func (w *World) breakCalls() {
	for _, c := range w.calls {
		if c.leave != nil {
			c.leave = nil
			w.after(w.brief(10*time.Millisecond), nil, func() { c.end(msg.Reply{Err: errBroken}) })
		}
	}
}
