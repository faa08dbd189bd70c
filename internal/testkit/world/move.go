package world

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/fitness"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
)

// opening is a log group that a node is about to own.
type opening struct {
	member.Action
	recovered
	node    *node
	sending bool // a request to yield waits for a connection
	asked   bool // one has left
}

// moveSettles is the time after a request to yield in which a world does not count as idle. Users keep seeds, whose
// worlds would change with it.
const moveSettles = 3 * time.Second

// beginOpening opens the host. If the log group has an owner, it asks that node to yield it.
func (o *opening) beginOpening() {
	n := o.node
	n.mayBar()
	o.commit(func() (err error) {
		if n.isBarred() && (!n.barredLate || o.Kind == member.Take) {
			return errBarred
		}
		o.host, err = n.session.Host(endless{}, o.Group, o.Epoch)
		return err
	}, func() {
		if o.Kind == member.Open {
			o.commit(o.acquire, o.run)
			return
		}
		n.yields[o.Group] = o
		o.ask()
		n.after(moveSettles, func() {})
	})
}

// ask sends the request to yield if it is due, or gives up. The node calls it at each beat until the owner has answered.
func (o *opening) ask() {
	n := o.node
	send, err := n.member.Ask(n.clock(), &n.directory, &o.Action)
	// The member of a simulated node does not see its connections, so it may choose an owner before the first one is made.
	if err == nil && o.asked && !n.mesh.Connected(o.From) {
		err = member.ErrOwnerGone
	}

	switch {
	case err != nil:
		delete(n.yields, o.Group)
		o.fail(err)
	case send && !o.sending:
		o.sending = true
		n.quiet.poll(member.YieldWait, o.send, func() { o.sending = false })
	}
}

// send reports whether the request has left, or is no longer needed.
func (o *opening) send() bool {
	if o.node.yields[o.Group] != o {
		return true
	}
	o.asked = o.node.mesh.Send(o.From, &wire.Frame{Kind: wire.KindYield, Group: o.Group, Epoch: o.Epoch})
	return o.asked
}

// askOwners continues the waits for owners.
func (n *node) askOwners() {
	for number := range uint16(len(n.open)) {
		if o := n.yields[number]; o != nil {
			o.ask()
		}
	}
}

// commit calls do at the database, and then next at the node, unless do has failed.
func (o *opening) commit(do func() error, next func()) {
	var err error
	o.node.session.Commit(o.node.after, func() { err = do() }, func() {
		if err != nil {
			o.fail(err)
			return
		}
		next()
	})
}

func (o *opening) fail(err error) {
	o.node.line("does not open log group %d: %v", o.Group, err)
	o.node.member.NotOpened(o.Group, o.node.clock(), err)
	if errors.Is(err, member.ErrOwnerGone) {
		o.node.beat()
	}
}

// yielded ends the wait for the owner, unless it has ended.
func (o *opening) yielded(agreed bool) {
	if o.node.yields[o.Group] != o {
		return
	}
	delete(o.node.yields, o.Group)
	if !agreed {
		o.fail(errors.New("its owner has not yielded it"))
		return
	}
	o.commit(o.acquire, o.run)
}

// acquire takes the next epoch, and recovers the partitions.
func (o *opening) acquire() (err error) {
	w := o.node.world
	if o.epoch, o.last, err = o.host.Log().Acquire(endless{}); err != nil {
		return err
	}
	o.node.line("acquires epoch %d of log group %d, with %d records", o.epoch, o.Group, endOf(&o.last))
	w.watch.acquired(o.epoch, &o.last)
	for p := range w.processes {
		if n := p.node; n.open[o.Group] != nil && n.clock() < n.lease && !n.rewound() {
			w.fail(ByOwnership, "log group %d gets a new owner while node %v serves it with a lease", o.Group, n.id)
		}
	}
	if o.node.isBarred() {
		return errBarred
	}
	if err := w.convert(o.node.process.program, &o.recovered); err != nil {
		return err
	}
	f, err := w.load(o.node.process.program, o.node.process, &o.recovered)
	if err != nil {
		w.fail(ByStart, "log group %d cannot be loaded: %v", o.Group, err)
	}
	o.engines, err = f.DoneAt(&o.last)
	w.compareTwins(o.node.process.program, "was rebuilt", o.engines)
	return err
}

// run starts the log group, after the attempts of blamed inputs are durable.
func (o *opening) run() {
	n, p := o.node, o.node.process
	g := p.newGroup(&o.recovered)
	suspected, blamed := suspects.Judge(marks.Read(g.host.Marks()))
	first, err := g.startLoops(blamed)
	if err != nil {
		n.world.fail(ByStart, "log group %d cannot start: %v", o.Group, err)
	}
	n.quiet.poll(math.MaxInt64, func() bool { return len(blamed) == 0 || g.writeBuffer() }, func() {
		if g.failed {
			n.endGroup(g)
			o.fail(host.ErrPoisoned)
			return
		}
		if o.Kind == member.Take {
			n.world.result.Moved++
		}
		n.line("opens log group %d", o.Group)
		p.search.gate.Inherit(p.search.now(), suspected, g.host.Identity().Owns)
		p.search.startRuns()
		n.open[o.Group] = g
		n.Open(o.Group, g.epoch, g.command)
		n.member.Opened(o.Group, g.epoch)
		g.run(first)
		n.beat()
	})
}

// writeBuffer hurries the committer, and reports whether it has finished or failed.
func (g *group) writeBuffer() bool {
	g.committer.Want(g.committer.Stats().Appended, 1)
	g.commit()
	return g.failed || g.committer.Empty()
}

// Receive implements datacenter.Receiver.
func (n *node) Receive(peer host.NodeID, f *wire.Frame) {
	switch {
	case f.Kind == wire.KindYield && n.member.Verdict[peer] != fitness.CutOff:
		n.yield(f.Group, f.Epoch, func() { n.mesh.Send(peer, &wire.Frame{Kind: wire.KindYielded, Group: f.Group, Epoch: f.Epoch}) })
	case f.Kind == wire.KindYielded:
		n.member.Offered(f.Group, f.Epoch)
		if o := n.yields[f.Group]; o != nil {
			o.yielded(f.Epoch == o.Epoch)
		}
	case f.Kind == wire.KindOpened:
		n.member.Served(f.Group, f.Epoch)
		n.Relay.Receive(peer, f)
		n.beat()
	default:
		n.Relay.Receive(peer, f)
	}
}

// yield stops a log group for its next owner and calls stopped, if the node runs that epoch.
func (n *node) yield(number uint16, epoch msg.Epoch, stopped func()) {
	if !n.member.Yield(number, epoch) {
		return
	}
	n.prepareMove(n.open[number], func() {
		n.stopGroup(number, func() {
			n.member.Yielded(number, n.clock())
			stopped()
		})
	})
}

// groupFailed stops a log group whose log has failed.
func (n *node) groupFailed(g *group, err error) {
	if g.failed {
		return
	}
	g.failed = true
	n.line("cannot write log group %d: %v", g.number, err)
	g.tellAll(partition.Input{Kind: partition.InputPoisoned, Err: err})
	if n.open[g.number] == g {
		n.stopGroup(g.number, func() { n.member.Failed(g.number, n.clock()) })
	}
}

// stopGroup stops a log group and calls stopped, unless it is being stopped already. It waits
// a short time for handlers, and then for their records.
func (n *node) stopGroup(number uint16, stopped func()) {
	g := n.open[number]
	if g == nil {
		return
	}
	n.line("stops log group %d", number)
	n.open[number] = nil
	n.Close(number)
	n.quiet.poll(leaveHandlers, g.executors.idle, func() {
		g.halted = true
		g.executors.interruptSteps()
		n.quiet.poll(appendMax, g.writeBuffer, func() {
			n.endGroup(g)
			stopped()
		})
	})
}

func (n *node) endGroup(g *group) {
	g.end()
	n.leave(g)
	for _, ticket := range g.tickets {
		n.process.ledger.End(ticket)
	}
	n.process.groups = slices.DeleteFunc(n.process.groups, func(o *group) bool { return o == g })
}
