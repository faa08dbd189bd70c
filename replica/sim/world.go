// Package sim runs a replica.System in virtual time, with faults. A Scenario tries many seeds
// and shrinks a failure; a World is one run, which a test can also drive by hand.
//
// Invariants:
//
//  1. A seed and a list of faults decide a run. The fate of a message depends only on the seed,
//     its two nodes and its number between them, so a run changes little without one fault.
//  2. A crash takes the messages that wait for the disk, and may take those on their way. Of
//     the steps that are not synced, the writes of some first ones may survive.
//  3. All bounds are checked after each step.
//  4. No fault of Config.Faults begins or lasts after Config.Storm, but stops and skew.
package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// eventsMax bounds the pending events, and those at one instant. More show a runaway.
const eventsMax = 1 << 20

// Config configures a World. The zero value has three nodes and no faults.
type Config struct {
	Seed   uint64
	Nodes  int // default 3
	Faults replica.Faults

	Storm time.Duration // faults happen before this time; default 5 s
	Delay time.Duration // longest way of a message without a fault; default 5 ms
	Sync  time.Duration // longest sync; default 2 ms

	// Trace receives all that happens, if it is not nil. See Print.
	Trace func(Event)

	// Guests is the number of further nodes, such as clients. They have the next IDs and are not
	// in Context.Nodes. Stops and crashes choose them too, unlike the nodes of World.Add.
	Guests int
}

func (c Config) withDefaults() Config {
	c.Nodes, c.Storm = cmp.Or(c.Nodes, 3), cmp.Or(c.Storm, 5*time.Second)
	c.Delay, c.Sync = cmp.Or(c.Delay, 5*time.Millisecond), cmp.Or(c.Sync, 2*time.Millisecond)
	return c
}

// World is nodes, their disks and their network. Its methods may be called between runs and from
// the functions that it calls, but not by components.
type World[In, Out any] struct {
	// Check, if set, is called after each step with a delivery or an accusation.
	Check func(replica.History[Out]) error
	// OnDeliver, if set, is called with each delivery.
	OnDeliver func(replica.ID, Out)
	// Drop, if set, chooses messages to lose.
	Drop func(from replica.ID, m replica.Message) bool

	config  Config
	system  replica.System[In, Out]
	first   []replica.ID
	nodes   []*node
	history replica.History[Out]
	order   *order[Out] // that of history
	queue   queue
	cuts    []*cut
	now     time.Duration
	steps   int
	err     error

	faults  []Fault        // so far
	allowed map[Fault]bool // nil: all
}

// order has the events of a history.
type order[Out any] []replica.Event[Out]

// Events implements replica.Order.
func (o *order[Out]) Events() []replica.Event[Out] { return slices.Clip(*o) }

// String keeps the order out of a printed history, which claims use as a key.
func (*order[Out]) String() string { return "order" }

func (o *order[Out]) add(e replica.Event[Out]) { *o = append(*o, e) }

// New returns a world whose nodes start when it first runs.
func New[In, Out any](system replica.System[In, Out], config Config) *World[In, Out] {
	return newWorld(system, config, nil)
}

func newWorld[In, Out any](system replica.System[In, Out], config Config, allowed map[Fault]bool) *World[In, Out] {
	w := &World[In, Out]{config: config.withDefaults(), system: system, allowed: allowed, order: new(order[Out])}
	w.history.Order = w.order
	for range w.config.Nodes {
		w.first = append(w.first, w.Add())
	}
	for range w.config.Guests {
		w.Add()
	}
	w.planFaults()
	return w
}

// Add adds a node with the next ID and an empty disk. It is not in Context.Nodes.
func (w *World[In, Out]) Add() replica.ID {
	id, h := replica.ID(len(w.nodes)+1), &w.history
	w.nodes = append(w.nodes, &node{
		id: id, boot: w.system.Boot, stores: replica.Stores{}, alarms: map[string]uint64{}, rate: 1,
		choices: newRandom(w.config.Seed, forChoices, uint64(id)), disk: newRandom(w.config.Seed, forDisks, uint64(id)),
	})
	h.Delivered, h.Restarts, h.Up, h.Replaced = append(h.Delivered, nil), append(h.Restarts, nil), append(h.Up, false), append(h.Replaced, false)
	w.Start(id)
	return id
}

// Replace makes a node run another system from its next start on: a liar, or another version.
func (w *World[In, Out]) Replace(id replica.ID, system replica.System[In, Out]) {
	w.node(id).boot = system.Boot
	w.history.Replaced[id-1] = true
}

func (w *World[In, Out]) node(id replica.ID) *node {
	if id == 0 || int(id) > len(w.nodes) {
		panic(fmt.Sprintf("sim: there is no %v: the nodes are n1 to n%d", id, len(w.nodes)))
	}
	return w.nodes[id-1]
}

// Now returns the virtual time.
func (w *World[In, Out]) Now() time.Duration { return w.now }

// Steps returns the number of steps of all nodes.
func (w *World[In, Out]) Steps() int { return w.steps }

// History returns the history so far. It shares memory with the world.
func (w *World[In, Out]) History() replica.History[Out] { return w.history }

// Root returns the component of a node, or nil while it is down. It is for reading only.
func (w *World[In, Out]) Root(id replica.ID) any {
	if n := w.node(id); n.running != nil {
		return n.running.Root()
	}
	return nil
}

// After calls f after a time.
func (w *World[In, Out]) After(d time.Duration, f func()) { w.queue.push(w.now+max(d, 0), f) }

// Every calls f after each period, which must be positive.
func (w *World[In, Out]) Every(period time.Duration, f func()) {
	w.After(period, func() {
		f()
		w.Every(period, f)
	})
}

// Ask gives a node a request as soon as the world runs. A node that is down loses it.
func (w *World[In, Out]) Ask(id replica.ID, request In) {
	n := w.node(id)
	w.After(0, func() { w.step(n, replica.Input{Kind: replica.Request, Value: request}, 0) })
}

// Start starts a node as soon as the world runs, unless it is up.
func (w *World[In, Out]) Start(id replica.ID) {
	n := w.node(id)
	n.stopped = false
	w.After(0, func() { w.start(n) })
}

// Crash crashes a node as soon as the world runs. It stays down until Start.
func (w *World[In, Out]) Crash(id replica.ID) {
	n := w.node(id)
	n.stopped = true
	w.After(0, func() { w.crash(n) })
}

// Cut loses the messages between some nodes and all others, until heal is called.
func (w *World[In, Out]) Cut(side ...replica.ID) (heal func()) {
	return w.cut(func(from, to replica.ID) bool { return slices.Contains(side, from) != slices.Contains(side, to) })
}

// Fail ends the run with an error, unless that is nil.
func (w *World[In, Out]) Fail(err error) {
	if w.err == nil && err != nil {
		w.err = &Failure{Seed: w.config.Seed, Step: w.steps, At: w.now, Faults: w.faults, Err: err}
	}
}

// Run lets a time pass. Its error is a *Failure, after which the world stands still.
func (w *World[In, Out]) Run(d time.Duration) error {
	w.run(d, func() bool { return false })
	return w.err
}

// RunUntil runs until done returns true, and fails if that takes longer than limit.
func (w *World[In, Out]) RunUntil(limit time.Duration, done func() bool) error {
	if w.Run(0) == nil && !w.run(limit, done) {
		w.Fail(fmt.Errorf("the condition does not hold within %v", limit))
	}
	return w.err
}

func (w *World[In, Out]) run(d time.Duration, done func() bool) bool {
	for end, instant := w.now+d, 0; w.err == nil; instant++ {
		if done() {
			return true
		}
		if len(w.queue.events) == 0 || w.queue.events[0].at > end {
			w.now = end
			break
		}
		e := w.queue.pop()
		if e.at > w.now {
			w.now, instant = e.at, 0
		}
		if e.run(); max(instant, len(w.queue.events)) > eventsMax {
			w.Fail(fmt.Errorf("more than %d events at once: look for messages or timers that multiply", eventsMax))
		}
	}
	return false
}
