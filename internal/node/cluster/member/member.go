package member

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/fitness"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

const (
	// YieldMax is how long the old owner of a log group waits for the new one.
	YieldMax = time.Second
	// retryAfter is the pause after a log group could not be opened.
	retryAfter = time.Second
	// faultsMax bounds the faults in a row that each add retryAfter to that pause. Without them, nodes
	// that acquire a log group and cannot load it would keep it from those that can.
	faultsMax = 4
)

// ActionKind is the type of an Action.
type ActionKind uint8

// The kinds of actions, with the fields that they use.
const (
	Bury    ActionKind = iota // Node: declare it dead
	Open                      // Group, Epoch: acquire and run it; then call Opened or NotOpened
	Take                      // Group, Epoch, From: load it, let its owner yield it, and run it; then call Opened or NotOpened
	Close                     // Group: stop it, because another node owns it; then call Closed
	Offer                     // Group, Epoch: tell all nodes that this one has yielded it, because it does not run it
	Release                   // Group, Epoch: yield it, although no node has asked
	Free                      // Group, Epoch: make it vacant in the database
)

// Action is a task for the node.
type Action struct {
	Kind   ActionKind
	Node   host.Node
	Group  uint16
	Epoch  msg.Epoch   // the last one of the group
	From   host.NodeID // the owner
	Reason plan.Reason // of Take
}

// state is the state of a log group at this node.
type state uint8

const (
	away    state = iota // not at this node
	opening              // being opened or taken over
	running
	closing
	yielded // stopped for another node, which has not acquired it yet
)

type group struct {
	state state
	epoch msg.Epoch     // running, closing, yielded; opening: the last one, if this node was its owner
	since time.Duration // yielded, and away after a failure
	made  msg.Time      // opening for its load: of the placement

	taken      bool          // opening: by Take
	firstAsked stopwatch     // taken: since the first request to the owner
	lastAsked  time.Duration // taken: the time of the latest one
}

// Member is a node of a cluster. It is not safe for concurrent use.
type Member struct {
	// Hears reports whether the frames of a node arrive. If it is nil, those of all nodes do.
	Hears func(host.NodeID) bool
	// Window is the time over which loads are averaged. If it is zero, no log group moves by its load.
	Window time.Duration
	// Verdict has the unfit nodes. The caller sets it before Observe.
	Verdict fitness.Verdict

	self   host.NodeID
	watch  watch.Watch
	groups []group
	loads  []wire.Load // by log group
	epochs []msg.Epoch // of those loads
	needs  []need      // by log group

	placement wire.Placement // the latest that this node knows
	givenUp   []msg.Time     // by log group: of the last placement whose move has ended in a fault
	window    window
	placed    time.Duration // when this node has last made a placement
	rest      int           // windows from then to the next
	helped    bool          // a window since then has needed no moves
}

// New returns a node without log groups.
func New(self host.NodeID, groups int) *Member {
	return &Member{
		self: self, groups: make([]group, groups), loads: make([]wire.Load, groups), needs: make([]need, groups),
		epochs: make([]msg.Epoch, groups), givenUp: make([]msg.Time, groups),
	}
}

// Observe takes the directory that a beat has returned and a monotonic time. It returns the
// tasks that follow.
func (m *Member) Observe(now time.Duration, d *host.Directory) (actions []Action) {
	d = m.Verdict.Apply(d)
	dead := m.watch.Observe(now, d, m.self)
	for _, node := range dead {
		actions = append(actions, Action{Kind: Bury, Node: node})
	}
	for number := range m.groups {
		if action, ok := m.follow(now, uint16(number), d); ok {
			actions = append(actions, action)
		}
		if entry := &d.Groups[number]; m.offers(uint16(number), entry) {
			actions = append(actions, Action{Kind: Offer, Group: uint16(number), Epoch: entry.Epoch})
		}
	}
	for _, number := range append(plan.Vacant(d, m.self), m.overdue(now, d)...) {
		if m.mayOpen(now, number) {
			m.groups[number] = group{state: opening}
			actions = append(actions, Action{Kind: Open, Group: number, Epoch: d.Groups[number].Epoch})
		}
	}
	m.balance(now, d)
	if len(dead) == 0 {
		for _, move := range m.nextMoves(now, d) {
			actions = append(actions, m.take(d, move))
		}
	}
	return actions
}

// Miss notes that a beat has failed. No log group becomes overdue by an outage of the database.
func (m *Member) Miss() {
	m.watch.Miss()
	for i := range m.needs {
		n := &m.needs[i]
		n.free, n.departing, n.faults = 0, 0, 0
	}
}

// follow compares a log group at this node with its entry in the directory, which may be
// older.
func (m *Member) follow(now time.Duration, number uint16, d *host.Directory) (Action, bool) {
	g, entry := &m.groups[number], &d.Groups[number]
	switch mine := entry.Owner == m.self; {
	case g.state == running && (entry.Epoch > g.epoch || entry.Epoch == g.epoch && !mine):
		g.state = closing
		return Action{Kind: Close, Group: number}, true
	case g.state == yielded && (entry.Epoch > g.epoch || !mine):
		*g = group{}
	case mine && m.releases(d, m.self):
		return m.release(number, entry)
	case g.state == yielded && now-g.since > YieldMax, g.state == away && mine && m.mayOpen(now, number):
		*g = group{state: opening, epoch: entry.Epoch}
		return Action{Kind: Open, Group: number, Epoch: entry.Epoch}, true
	}
	return Action{}, false
}

// mayOpen reports whether a log group is not at this node and has not failed just now.
func (m *Member) mayOpen(now time.Duration, number uint16) bool {
	g := &m.groups[number]
	return g.state == away && (g.since == 0 || now-g.since > retryAfter*time.Duration(max(1, m.needs[number].faults)))
}

// easiest returns the last of the log groups with the least CPU, in tenths of a processor, and
// then with the fewest activities, which a move interrupts.
func (m *Member) easiest(groups []uint16) uint16 {
	best := groups[0]
	for _, number := range groups {
		a, b := &m.loads[number], &m.loads[best]
		if cmp.Or(a.CPU/100-b.CPU/100, a.Activities-b.Activities) <= 0 {
			best = number
		}
	}
	return best
}

// Moves returns the moves that the nodes have to make.
func (m *Member) Moves(d *host.Directory) []plan.Move {
	d = m.Verdict.Apply(d)
	moves := plan.Moves(*d, m.easiest)
	placed, ok := m.placedMoves(d)
	if !ok {
		return moves
	}
	return append(slices.DeleteFunc(moves, func(move plan.Move) bool { return move.Reason == plan.ForCount }), placed...)
}

// SetLoad notes the load that the owner of a log group has reported.
func (m *Member) SetLoad(number uint16, epoch msg.Epoch, l wire.Load) {
	m.loads[number], m.epochs[number] = l, epoch
	m.window.add(number, l)
}

// Load returns the last load of a log group. It has the time and the reason of a move only if that has begun the given epoch.
func (m *Member) Load(number uint16, epoch msg.Epoch) wire.Load {
	l := m.loads[number]
	if m.epochs[number] != epoch {
		l.Moved, l.Reason = 0, ""
	}
	return l
}

// Opened notes that this node runs a log group with an epoch.
func (m *Member) Opened(number uint16, epoch msg.Epoch) {
	m.groups[number] = group{state: running, epoch: epoch}
	m.Served(number, epoch)
}

// Failed notes that a log group was not opened, or has stopped by itself.
func (m *Member) Failed(number uint16, now time.Duration) {
	m.groups[number] = group{since: max(now, 1)}
}

// NotOpened is Failed for an opening that has ended with an error. It reports whether that is a fault;
// if not, another node was faster, or the owner is gone.
func (m *Member) NotOpened(number uint16, now time.Duration, err error) (fault bool) {
	// The log group may be vacant at the next beat, and a pause would then delay the failover.
	if errors.Is(err, ErrOwnerGone) {
		m.groups[number] = group{}
		return false
	}

	made := m.groups[number].made
	m.Failed(number, now)
	if fault = !errors.Is(err, host.ErrFenced); fault {
		m.givenUp[number] = max(m.givenUp[number], made)
		m.needs[number].faults = min(m.needs[number].faults+1, faultsMax)
	}
	return fault
}

// Closed notes that a log group has stopped after Close.
func (m *Member) Closed(number uint16) { m.groups[number] = group{} }

// Yield reports whether another node may take over a log group. If so, the caller stops the
// group, then calls Yielded and tells the other node.
func (m *Member) Yield(number uint16, epoch msg.Epoch) bool {
	g := &m.groups[number]
	if g.state != running || g.epoch != epoch {
		return false
	}
	g.state = closing
	return true
}

// Yielded notes that a log group has stopped for another node.
func (m *Member) Yielded(number uint16, now time.Duration) {
	g := &m.groups[number]
	g.state, g.since = yielded, now
}
