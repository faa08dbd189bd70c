package world

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Client is a client of the node: a function that runs as a coroutine of the world.
// While it waits, the world goes on.
type Client struct {
	Name   string
	Random *rand.Rand // random numbers of its own
	Stays  bool       // fault.Vanish does not make it give up requests

	world    *World
	number   uint64
	context  context.Context
	conn     client.Conn // nil before the first call of Conn
	next     func() (struct{}, bool)
	stop     func()
	yield    func(struct{}) bool
	done     bool
	last     msg.Identity // of its last request
	ended    func()       // called when the function has returned; may be nil
	frontend bool         // its requests are for hidden kinds
	passes   int          // calls of Pass

	attempt *attempt // whose code it runs inside a server; may be nil

	firstDeadline time.Duration // of a guest, before heartbeats have moved it
}

// Go adds a client. Its function begins with the world, or soon if that has begun.
// Checks must not call Go.
func (w *World) Go(name string, run func(*Client)) *Client {
	if w.checking != "" {
		w.fail(ByClient, "the check %q adds a client: add clients before the world begins, or in another client", w.checking)
	}
	c := w.newClient(name, uint64(len(w.clients)), run)
	c.ended = func() { w.trace.Line(w.clock, "%s has ended", c.Name) }
	w.clients = append(w.clients, c)
	if w.begun {
		w.after(w.brief(time.Millisecond), nil, c.resume)
	}
	return c
}

// newClient makes a coroutine. The number decides its random numbers.
func (w *World) newClient(name string, number uint64, run func(*Client)) *Client {
	c := &Client{Name: name, world: w, number: number, Random: w.newRandom(number, 1<<34)}
	c.context = program.WithRandom(endless{}, randomBytes{w.newRandom(number, 1<<38)})
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		c.yield = yield
		defer func() {
			if r := recover(); r != nil && r != errStopped {
				panic(r)
			}
		}()
		run(c)
	})
	return c
}

// errStopped is the panic that ends the coroutine of a client when its world ends.
var errStopped = errors.New("the world has ended")

// Conn returns the client's connection to the node.
func (c *Client) Conn() client.Conn {
	if c.conn == nil {
		c.conn = translate.NewConnWith(translate.ConnConfig{
			Door: door{c}, Now: c.world.Now, Sleep: c.sleep, WithTimeout: c.world.withTimeout,
			Sessions: client.NewSessionsFrom(randomBytes{c.world.newRandom(c.number, 1<<35)}),
			Jitter:   func(below time.Duration) time.Duration { return time.Duration(c.Random.Int64N(int64(below))) },
		})
	}
	return c.conn
}

// Do makes one request, and does not repeat it.
func (c *Client) Do(r msg.Request) msg.Reply { return door{c}.Do(c.context, &r) }

// DoHidden makes one request of a hidden kind, as a frontend does for a program in another
// process. It does not repeat the request.
func (c *Client) DoHidden(r msg.Request) msg.Reply {
	c.frontend = true
	return door{c}.Do(c.context, &r)
}

// Context returns a context of the world, which never ends.
func (c *Client) Context() context.Context { return c.context }

// Within returns a context that ends after a virtual time.
func (c *Client) Within(d time.Duration) context.Context {
	return &until{Context: c.context, world: c.world, deadline: c.world.clockAfter(d)}
}

// Sleep pauses a client, as before a retry. Unless it is longer than Config.Bound, the pause counts against that.
func (c *Client) Sleep(d time.Duration) {
	if w := c.world; d > w.config.Bound {
		w.slept = max(w.slept, w.clockAfter(d))
	}
	c.sleep(endless{}, d)
}

// passesMax bounds the calls of Pass by a client, whose loop may never end: nearly two years by the minute.
const passesMax = 1_000_000

// Pass lets virtual time pass that counts against no bound. Faults continue meanwhile.
func (c *Client) Pass(d time.Duration) {
	w := c.world
	if c.passes++; c.passes > passesMax {
		w.fail(ByLiveness, "%s has not ended after %d sleeps: end its loop, or sleep longer%s%s", c.Name, passesMax, w.stopped(), w.nextTimer())
	}
	w.passed = max(w.passed, w.clockAfter(d))
	c.sleep(endless{}, d)
}

// until is a context that ends at a virtual time, or when left is set. It has no
// channel: only the world can wait for its end.
type until struct {
	context.Context
	world    *World
	deadline time.Duration // 0: none
	left     *bool         // may be nil
}

var _ context.Context = (*until)(nil)

func (u *until) Deadline() (time.Time, bool) {
	if u.deadline == 0 {
		return time.Time{}, false
	}
	return u.world.config.Start.Add(u.deadline).Std(), true
}

func (u *until) Err() error {
	switch {
	case u.left != nil && *u.left:
		return context.Canceled
	case u.deadline > 0 && u.world.clock >= u.deadline:
		return context.DeadlineExceeded
	}
	return nil
}

// withTimeout is context.WithTimeout in virtual time. An earlier deadline and the interruption of an attempt still count.
func (w *World) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	limited := until{Context: ctx, world: w}
	if u, ok := ctx.(*until); ok {
		limited = *u
	}
	if end := w.clockAfter(d); limited.deadline == 0 || end < limited.deadline {
		limited.deadline = end
	}
	return &limited, func() {}
}

// sleep lets virtual time pass, up to the deadline of the context. It reports whether
// the context goes on.
func (c *Client) sleep(ctx context.Context, d time.Duration) bool {
	if deadline, ok := ctx.Deadline(); ok {
		d = min(d, deadline.Sub(c.world.Now()))
	}
	over := false
	c.world.after(max(d, 1), nil, func() {
		over = true
		c.resume()
	})
	for !over {
		c.park()
	}
	return ctx.Err() == nil
}

// park lets the world go on until the next call of resume.
func (c *Client) park() {
	if !c.yield(struct{}{}) {
		panic(errStopped)
	}
}

// resume lets the client run until it parks or ends.
func (c *Client) resume() {
	if c.done {
		return
	}
	before := c.world.setWorking(&work{client: c})
	_, more := c.next()
	c.world.working.Store(before)
	if !more {
		if c.done = true; c.ended != nil {
			c.ended()
		}
	}
}

func (w *World) stopClients() {
	for p := range w.processes {
		p.end()
	}
	for _, k := range w.fleet.workers {
		k.end()
	}
	for _, c := range w.clients {
		c.stop()
	}
}

// clientsHaveTime reports whether a client goes on, and Config.Calm has not passed.
func (w *World) clientsHaveTime() bool { return w.clock-w.passed < w.config.Calm && !w.clientsDone() }

func (w *World) clientsDone() bool {
	for _, c := range w.clients {
		if !c.done {
			return false
		}
	}
	return true
}

// door sends a client's requests to the node through the simulated network.
type door struct{ client *Client }

var _ translate.Door = door{}

// Describe implements translate.Door.
func (d door) Describe() program.Description { return d.client.world.program.Describe() }

// Do implements translate.Door.
func (d door) Do(ctx context.Context, r *msg.Request) msg.Reply {
	if d.client.done {
		panic(errStopped) // a deferred function of a client that was stopped
	}
	if u, ok := ctx.(*until); ok && u.left != nil && *u.left {
		return msg.Reply{Err: errGone}
	}
	w := d.client.world
	call := &call{world: w, client: d.client, request: r, number: w.result.Requests}
	w.result.Requests++
	call.strip()
	w.send(call)
	if deadline, ok := ctx.Deadline(); ok {
		call.giveUpAfter(max(deadline.Sub(w.Now()), 1))
	}
	for !call.ended {
		d.client.park()
	}
	return call.reply
}
