package pools

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/fair"
	"github.com/holdfast-io/holdfast/internal/program"
)

// GroupConfig configures a Group.
type GroupConfig struct {
	remote.Claim
	Groups          int // of the cluster, or 1
	Done, Heartbeat func(msg.Partition, *msg.TaskOutcome)
	// Waiter returns the waiter of an outcome or a consent. Its answer calls durable in a step of the table.
	Waiter func(durable func(msg.Reply)) msg.Waiter
	// Place returns the partition of an instance. It reports false unless that is certainly one of the group.
	Place func(msg.Ref) (msg.Partition, bool)
}

// Placing returns GroupConfig.Place for a group that owns some of all partitions.
func Placing(kinds []msg.Kind, partitions int, owns func(msg.Partition) bool) func(msg.Ref) (msg.Partition, bool) {
	return func(ref msg.Ref) (msg.Partition, bool) {
		for n := range kinds {
			if kinds[n].Name == ref.Kind {
				p := msg.PartitionOf(ref, kinds[n].Affinity, partitions)
				return p, owns(p)
			}
		}
		return 0, false
	}
}

// Group has the attempts of a log group while the node owns it.
type Group struct {
	GroupConfig
	table    *Table
	lines    []line                  // as Config.Activities
	seats    []*seat                 // of the workers that have reported
	byToken  map[uint64]*attempt     // that have not ended
	byTask   map[msg.TaskID]*attempt // whose outcome is wanted
	strays   map[uint64]*holding     // reported before the engine has asked for them
	waited   bool                    // Table.patience has passed since Open
	overdue  bool                    // it has passed reportWaits times
	complete bool                    // no worker that has not reported can run an attempt of an earlier owner
	gathers  bool                    // inherited attempts are getting new permits, and none with a permit begins
	closed   bool
	offset   msg.Time // from the time of the table to that of the engine

	places map[string]*place // that have a seat or an attempt

	// The changes since the last dispatch.
	changedPlaces []*place
	toAsk         []*seat // see seat.planAsk

	sharing  int // seats whose slots are shared
	slotsMax int // of any worker that has had a seat
}

// line has the attempts of one activity that wait for a slot.
type line struct {
	*program.Activity
	waiting fair.Line[*attempt]
	lanes   []*lane // of the attempts with keys; at most one for each worker, and one without
	aside   int     // attempts without a place that are inherited or rest
	count   int     // its part of the pool's demand
	vacant  *vacancies
	asked   backlog // as the seats with shared slots have seen it

	turn      uint64   // see attempt.turn
	plainTurn *uint64  // the same, for all lines of the pool
	moved     msg.Time // when an attempt last ended, or came to an empty line
}

// count changes the demand of a line.
func (g *Group) count(l *line, delta int) {
	if report := g.table.config.Counted; report != nil && !g.closed && delta != 0 {
		l.count += delta
		report(l.Pool, delta)
	}
}

// Open adds a log group.
func (t *Table) Open(c GroupConfig) *Group {
	if len(t.groups) != c.Groups {
		t.groups = make([]*Group, c.Groups)
	}
	if old := t.groups[c.Group]; old != nil {
		old.Close()
	}

	g := &Group{GroupConfig: c, table: t, byToken: map[uint64]*attempt{}, byTask: map[msg.TaskID]*attempt{}, strays: map[uint64]*holding{}}
	g.places = map[string]*place{}
	turns := map[string]*uint64{}
	heaps := map[string]*vacancies{}
	for n := range t.config.Activities {
		a := &t.config.Activities[n]
		turns[a.Pool] = cmp.Or(turns[a.Pool], new(uint64))
		heaps[a.Pool] = cmp.Or(heaps[a.Pool], new(vacancies))
		vacant := heaps[a.Pool]
		if a.Concurrency > 0 {
			vacant = new(vacancies)
		}
		g.lines = append(g.lines, line{Activity: a, plainTurn: turns[a.Pool], vacant: vacant})
	}

	t.groups[c.Group] = g
	g.complete = invariant.Mutated(invariant.SkipAdoption)
	g.after(t.patience(), func() {
		g.waited = true
		g.checkComplete()
	})
	t.awaitWorkers()
	g.after(reportWaits*t.patience(), func() {
		g.overdue = true
		g.checkComplete()
	})
	return g
}

// after plans a step, unless the group is closed before.
func (g *Group) after(d time.Duration, do func()) *timer {
	return g.table.after(d, func() {
		if !g.closed {
			do()
			g.dispatch()
		}
	})
}

// Close forgets the group. Its attempts continue, and the next owner adopts them.
func (g *Group) Close() {
	if g.closed {
		return
	}

	for _, s := range g.seats {
		s.leavePeer()
		s.peer.addLoad(-s.running)
		s.sendTaken()
		s.returnConsents()
	}
	for _, token := range slices.Sorted(maps.Keys(g.byToken)) {
		g.table.timers.Disarm(g.byToken[token].expiry) // it would keep the input for as long as Within
	}
	for n := range g.lines {
		g.count(&g.lines[n], -g.lines[n].count)
	}

	g.closed = true
	g.table.groups[g.Group] = nil
	g.seats = nil
	g.byToken = nil
	g.byTask = nil
	g.strays = nil
	g.places = nil
	g.changedPlaces = nil
	g.toAsk = nil
}

// Submit adds an attempt that the table Takes, and cancels an older one of its task. Now is the
// time of the engine.
func (g *Group) Submit(r *msg.TaskRun, now msg.Time) {
	if g.closed {
		return
	}

	at, _ := slices.BinarySearchFunc(g.lines, r.Task.Activity, func(l line, name string) int { return strings.Compare(l.Name, name) })
	g.table.order++
	a := &attempt{group: g, run: r, line: &g.lines[at], index: at, token: Token(r, g.Group, g.Groups), order: g.table.order, detail: r.Task.Detail}
	g.offset = now - g.table.now
	if r.Task.Place == "" && a.line.unassigned() == 0 {
		a.line.moved = g.table.now
	}

	a.silent = r.Unwanted
	if !a.silent {
		g.byTask[r.ID()].cancel()
		g.byTask[r.ID()] = a
		a.limit(now)
	}
	g.byToken[a.token] = a
	if g.table.stopping && a.isUsedUp() {
		g.table.unrepeatable = append(g.table.unrepeatable, a)
	}

	switch h := g.strays[a.token]; {
	case h != nil:
		delete(g.strays, a.token)
		h.adopt(a)
	case !r.Inherited && a.silent:
		a.end(false, 0)
	case !r.Inherited:
		a.move(stageWaiting)
	case g.complete:
		a.unclaimed()
	default:
		a.move(stageInherited)
	}
	g.dispatch()
}

// Interrupt cancels the attempt of a task, if there is one.
func (g *Group) Interrupt(task msg.TaskID) {
	if a := g.byTask[task]; a != nil {
		a.cancel()
		g.dispatch()
	}
}

// Idle reports whether the group has no attempts.
func (g *Group) Idle() bool { return len(g.byToken) == 0 }

// gatherTime lets the new permits of inherited attempts arrive, so that their order decides and not their speed.
const gatherTime = 500 * time.Millisecond

// reportWaits bounds the wait for a worker that connects and never reports, in units of Table.patience.
const reportWaits = 4

// checkComplete ends the wait for reports. A worker with a session may have renewed its lease here, so
// the group waits for its report, until it is given up or the report is overdue.
func (g *Group) checkComplete() {
	if g.complete || !g.waited {
		return
	}
	if !g.overdue && slices.ContainsFunc(g.table.peers, func(p *Peer) bool { return g.seatOf(p) == nil }) {
		return
	}

	g.complete = true

	// No worker has reported the attempts that are still inherited. Those with a ticket ask for new permits, oldest first.
	all := g.oldestFirst()
	for _, a := range all {
		if a.stage == stageInherited && a.run.Ticket != nil {
			g.gathers = g.gathers || !a.silent
			a.unclaimed()
		}
	}
	if g.gathers {
		g.after(gatherTime, func() { g.gathers = false })
	}

	// Each of the others goes to the front of its line, so the oldest has to go last.
	for _, a := range slices.Backward(all) {
		if a.stage == stageInherited {
			a.unclaimed()
		}
	}

	for _, token := range slices.Sorted(maps.Keys(g.strays)) {
		g.strays[token].dismiss()
	}
	clear(g.strays)
}
