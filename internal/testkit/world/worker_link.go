package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/pools"
)

// This file connects workers and nodes. It does with events what a live.Hub and the client of a session do
// with connections. Pings are no events: a link checks for silence only while something depends on it.

const (
	workerLease = pools.LeaseDefault
	// redialMax bounds the pause between two attempts to connect, as in package session.
	redialMax = 300 * time.Millisecond
	// pingEvery is the time between two checks of a link.
	pingEvery = 500 * time.Millisecond
)

// hub has the workers of a node.
type hub struct {
	process *process
	table   *pools.Table
	links   []*workLink // that the node takes as open
	alarm   alarm
}

// openWorkers lets workers report to a log group, if its program has pools.
func (g *group) openWorkers() {
	p, w := g.process, g.world
	if p.hub == nil {
		w.deployWorkers()
		p.hub = newHub(p)
		if p.hub == nil {
			return
		}
		for _, k := range w.fleet.workers {
			k.dial(p)
		}
	}

	h, c := p.hub, pools.GroupConfig{Groups: w.config.Groups}
	if p.node != nil {
		c.Claim = remote.Claim{Group: g.number, Epoch: uint64(g.epoch)}
	}
	c.Done = func(n msg.Partition, o *msg.TaskOutcome) { g.command(n, msg.Command{Kind: msg.CommandTask, Task: o}) }
	c.Heartbeat = func(n msg.Partition, o *msg.TaskOutcome) {
		g.command(n, msg.Command{Kind: msg.CommandHeartbeat, Task: o})
	}
	identity := g.host.Identity()
	c.Place = pools.Placing(p.program.Describe().Kinds, identity.Partitions, identity.Owns)
	c.Waiter = func(durable func(msg.Reply)) msg.Waiter {
		return &answerFunc{func(r msg.Reply) { h.step(func() { durable(r) }) }}
	}

	h.step(func() { g.workers = h.table.Open(c) })
	h.sendView()
}

// answerFunc is a waiter. The engine compares waiters, so it is used as a pointer.
type answerFunc struct{ answer func(msg.Reply) }

// Answer implements msg.Waiter.
func (a *answerFunc) Answer(r msg.Reply) { a.answer(r) }

// newHub returns nil if the program of a process has no pools.
func newHub(p *process) *hub {
	h := &hub{process: p}
	c := pools.Config{Lease: workerLease, LossesMax: p.world.config.Limits.AttemptsMax, GivenUp: func(peer *pools.Peer, attempts int) {
		p.world.trace.Line(p.world.clock, "process %d gives up %s with %d attempts", p.number, peer.Hello.Session, attempts)
	}}
	for _, a := range p.program.Describe().Activities {
		if a.Pool != "" {
			c.Activities = append(c.Activities, a)
		}
	}
	h.table = pools.New(c)
	if len(c.Activities) == 0 {
		return nil
	}
	return h
}

// step calls a function that uses the table.
func (h *hub) step(do func()) {
	h.table.Tick(h.process.world.steppedNow())
	do()
	h.alarm.set(&h.process.quiet, h.table.Next(), func() { h.step(func() {}) })
}

// closeWorkers ends the part of a log group in its hub.
func (g *group) closeWorkers() {
	if h := g.process.hub; g.workers != nil && !g.process.over {
		h.step(g.workers.Close)
		h.sendView()
	}
}

// submitToWorkers reports whether an attempt runs on workers, and submits it then.
func (g *group) submitToWorkers(r *msg.TaskRun) bool {
	h, w := g.process.hub, g.world
	if h == nil || !h.table.Takes(r) {
		return false
	}
	w.providePlace(r.Task.Place)
	if token := pools.Token(r, g.number, w.config.Groups); !r.Unwanted || w.fleet.runs[token] == nil {
		w.fleet.runs[token] = r
	}
	h.step(func() { g.workers.Submit(r, g.now()) })
	return true
}

// interruptAtWorkers is submitToWorkers for an interrupt.
func (g *group) interruptAtWorkers(r *msg.TaskRun) bool {
	h := g.process.hub
	if h == nil || !h.table.Takes(r) {
		return false
	}
	h.step(func() { g.workers.Stop(r) })
	return true
}

// explaining returns the waiter for a command, which shows the steps that wait for workers or in calls.
func (g *group) explaining(c *msg.Command) msg.Waiter {
	if c.Kind != msg.CommandRequest || c.Request.Operation != msg.OperationPending {
		return c.Waiter
	}
	of, run, caller := c.Request.Target, c.Request.Holder.Run, c.Waiter
	return &answerFunc{func(r msg.Reply) {
		if g.workers != nil {
			g.workers.Explain(of, run, r.Pending)
		}
		deadlock.ShowCalls(of, run, r.Pending, g.runners()...)
		caller.Answer(r)
	}}
}

// sendView sends the log groups of the node to its workers.
func (h *hub) sendView() {
	view := new(remote.View)
	for g := range h.table.Groups {
		view.Claims = append(view.Claims, g.Claim)
	}
	for _, l := range h.links {
		l.sendDown(view)
	}
}

// speaks reports whether a process writes to its connections.
func (p *process) speaks() bool {
	return !p.over && p.world.clock >= p.paused && (p.node == nil || p.node.clock() < p.node.lease)
}

// workLink is a connection between a worker and a node.
type workLink struct {
	worker   *worker
	hub      *hub
	peer     *pools.Peer
	up, down fifo.Queue[pools.Frame]
	claims   []remote.Claim // of the last view
	heard    time.Duration  // when the worker last got a frame or a ping
	watched  bool           // a call of watch is planned
	broken   bool           // at the worker
}

// workOwner is the node that has claimed a log group with the highest epoch.
type workOwner struct {
	link    *workLink // nil: it is not connected
	epoch   uint64
	rewinds int // of the world: the client of a session forgets an epoch that the database has lost
}

// dial connects to a process as soon as that is possible.
func (k *worker) dial(p *process) {
	if p.hub == nil || p.over {
		return
	}
	w := k.world
	k.after(w.brief(redialMax), func() {
		if !p.speaks() || w.clock < k.cut {
			k.after(redialMax, func() { k.dial(p) })
			return
		}
		h, l := p.hub, &workLink{worker: k, hub: p.hub, heard: w.clock}
		hello := pools.Hello(new(k.program.Describe()), k.name, k.place, k.slots())
		h.step(func() { l.peer, _ = h.table.Connect(hello, l.sendDown) })
		h.links = append(slices.DeleteFunc(h.links, func(o *workLink) bool { return o.worker == k }), l)
		k.links = append(k.links, l)
		h.sendView()
	})
}

func (l *workLink) sendUp(f pools.Frame) {
	l.up.Push(f)
	l.carry(l.worker.world.brief(networkMax))
}

func (l *workLink) sendDown(f pools.Frame) {
	l.down.Push(f)
	l.carry(l.worker.world.brief(networkMax))
}

// carry plans the arrival of the oldest frame in each direction. Frames wait while the link is silent.
func (l *workLink) carry(after time.Duration) {
	k, h, w := l.worker, l.hub, l.worker.world
	k.after(after, func() {
		// The link is checked twice, because disturb may break it or cut the worker off.
		if l.broken || w.clock < k.cut || k.disturb() || l.broken || w.clock < k.cut {
			return
		}
		if p := h.process; l.up.Len() > 0 && !p.over && w.clock >= p.paused && slices.Contains(h.links, l) {
			f := l.up.Pop()
			h.step(func() { h.table.Receive(l.peer, f) })
		}
		if l.down.Len() > 0 && h.process.speaks() {
			l.heard = w.clock
			l.receive(l.down.Pop())
		}
	})
	l.watch()
}

// receive handles a frame at the worker.
func (l *workLink) receive(f pools.Frame) {
	k := l.worker
	if view, ok := f.(*remote.View); ok {
		l.claims = view.Claims
		k.follow()
	} else if k.owners[pools.GroupOf(f, len(k.owners))].link == l {
		k.step(func() { k.stepped.Receive(f) })
	}
}

// watch plans a check of the link, in place of a ping.
func (l *workLink) watch() {
	if l.watched || l.broken {
		return
	}
	k, w := l.worker, l.worker.world
	l.watched = true
	if k.stepped.Idle() && l.hub.process.speaks() && w.clock >= k.cut {
		l.heard = w.clock // the pings of an idle link
	}

	k.after(pingEvery, func() {
		l.watched = false
		switch p := l.hub.process; {
		case l.broken:
		case p.speaks() && w.clock >= k.cut:
			l.heard = w.clock
			for range max(l.up.Len(), l.down.Len()) {
				l.carry(w.brief(networkMax))
			}
			if !k.stepped.Idle() {
				l.watch()
			}
		case w.clock-l.heard >= pools.SilenceMax(workerLease):
			l.closeAtNode(0)
			l.closeAtWorker()
		default:
			l.watch()
		}
	})
}

// closeAtNode lets the node notice the end of the link.
func (l *workLink) closeAtNode(after time.Duration) {
	h := l.hub
	h.process.quiet.after(after, func() {
		if at := slices.Index(h.links, l); at >= 0 {
			h.links = slices.Delete(h.links, at, at+1)
			h.step(func() { h.table.Disconnect(l.peer) })
		}
	})
}

// closeAtWorker lets the worker notice the end of the link. Frames under way are lost.
func (l *workLink) closeAtWorker() {
	if k := l.worker; !l.broken {
		l.broken = true
		k.links = slices.DeleteFunc(k.links, func(o *workLink) bool { return o == l })
		k.follow()
		k.dial(l.hub.process)
	}
}

// end breaks the links of a process that has died. The hub may be nil.
func (h *hub) end() {
	if h != nil {
		for _, l := range h.links {
			l.worker.after(networkMax, l.closeAtWorker)
		}
	}
}

// follow obeys the highest epoch of each log group.
func (k *worker) follow() {
	w := k.world
	for number := range k.owners {
		o, group := &k.owners[number], uint16(number)
		next := workOwner{epoch: o.epoch, rewinds: w.rewinds}
		if o.rewinds != w.rewinds {
			next.epoch = 0
		}
		for _, l := range k.links {
			for _, claim := range l.claims {
				if claim.Group == group && claim.Epoch >= next.epoch {
					next.link, next.epoch = l, claim.Epoch
				}
			}
		}

		last := *o
		*o = next
		if last.link == next.link && last.epoch == next.epoch {
			continue
		}

		k.step(func() {
			if last.link != nil {
				k.stepped.Lost(group, 1+msg.Time(last.link.heard))
			}
			if next.link != nil {
				k.stepped.Reached(remote.Claim{Group: group, Epoch: next.epoch}, len(k.owners), workerLease)
			}
		})
	}
}

// cutOff separates the worker from all nodes for up to three leases. Its links are reset, or fall silent.
func (k *worker) cutOff() {
	w, details := k.world, k.world.faults.Details()
	k.cut = w.clock + time.Duration(details.Int64N(int64(3*workerLease))>>(2*details.IntN(2)))
	w.trace.Line(w.clock, "fault: %s reaches no node until %v", k.name, k.cut)
	reset := details.IntN(2) == 0
	for _, l := range slices.Clone(k.links) {
		l.watch()
		if reset {
			l.closeAtNode(0)
			l.closeAtWorker()
		}
	}
}
