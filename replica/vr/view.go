package vr

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
)

// Times in heartbeats.
const (
	// silentTicks is the silence after which a node suspects the leader, as in package raft.
	silentTicks = 6
	// suspicionTicks is the life of a suspicion that is not repeated.
	suspicionTicks = 3
	// quorumTicks is the time after which a leader without answers of a majority leaves its view.
	quorumTicks = 20
)

// views is the part of a Log that begins anew with each view.
type views struct {
	ticker     *replica.Timer
	peers      []peer // as Context.Nodes
	silent     int    // ticks since the leader's last message
	stateAsked int    // questions for state without an answer
	stateWait  int    // ticks until the next one
}

// peer has the facts about a node, which may be this one.
type peer struct {
	stored   uint64   // its last acknowledgement
	answers  int      // ticks for which that shows that it is up
	suspects int      // ticks for which its suspicion counts
	report   *message // its doViewChange
}

// startViews continues in the stored view, unless this node is its leader: it may have sent
// entries that its disk has lost, and must not give their indexes to others.
func (l *Log) startViews() {
	l.ticker = replica.NewTimer(l.context.In("tick"), l.tick)
	l.ticker.Set(l.config.Heartbeat)
	l.peers = make([]peer, len(l.context.Nodes()))
	if l.view == 0 || l.primary() == l.context.Self() {
		l.enter(l.view + 1)
	}
}

// primary returns the node that leads the view, or will.
func (l *Log) primary() replica.ID {
	return l.context.Nodes()[(l.view-1)%uint64(len(l.peers))]
}

func (l *Log) majority(holds func(peer) bool) bool {
	count := 0
	for _, p := range l.peers {
		if holds(p) {
			count++
		}
	}
	return 2*count > len(l.peers)
}

func (l *Log) tick() {
	l.ticker.Set(l.config.Heartbeat)
	l.pieces.Tick()
	l.silent, l.stateWait = min(l.silent+1, silentTicks), max(l.stateWait-1, 0)
	for i := range l.peers {
		p := &l.peers[i]
		p.answers, p.suspects = max(p.answers-1, 0), max(p.suspects-1, 0)
	}
	switch {
	case l.normal < l.view:
		l.report()
	case !l.leading():
	case l.majority(func(p peer) bool { return p.answers > 0 }):
		l.announce(l.last())
	default:
		l.enter(l.view + 1)
	}
	if l.silent == silentTicks {
		l.link.Broadcast(message{Kind: startViewChange, View: l.view})
	}
}

func (l *Log) leaveIfSuspected() {
	if l.majority(func(p peer) bool { return p.suspects > 0 }) {
		l.enter(l.view + 1)
	}
}

// enter begins a view change. The log does not change until the change ends.
func (l *Log) enter(view uint64) {
	clear(l.peers)
	l.view, l.views = view, views{ticker: l.ticker, peers: l.peers}
	l.write(l.last(), nil, nil)
	l.report()
}

// report describes the log to the next leader, and draws the other nodes into the view.
func (l *Log) report() {
	l.link.Broadcast(message{Kind: doViewChange, View: l.view, Normal: l.normal, Index: l.last()})
}

// chooseLog makes the next leader take the newest log of a majority, which has all committed
// entries. It waits for its own report, which shows that the view is on its disk.
func (l *Log) chooseLog() {
	nodes, self := l.context.Nodes(), l.context.Self()
	owner, best := self, l.peers[slices.Index(nodes, self)].report
	if l.primary() != self || l.leading() || best == nil || !l.majority(func(p peer) bool { return p.report != nil }) {
		return
	}
	for i, p := range l.peers {
		if p.report != nil && cmp.Or(cmp.Compare(p.report.Normal, best.Normal), cmp.Compare(p.report.Index, best.Index)) > 0 {
			owner, best = nodes[i], p.report
		}
	}
	if owner != self {
		l.askState(owner)
		return
	}
	l.normal = l.view
	l.write(l.last(), nil, nil)
	l.lead()
}

func (l *Log) lead() {
	l.context.Note("leads view %d", l.view)
	for i := range l.peers {
		l.peers[i].answers = quorumTicks
	}
	l.announce(l.last())
}
