package place

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file follows the log groups of a node (docs/design/kar.md#processes-report-to-each-new-owner). A single server has one log group,
// which never moves.

// Group is a log group while this server owns it.
type Group struct {
	remote.Claim
	reported map[*Process]struct{}
	placed   map[remote.Target]*placement
	history  map[remote.Target]struct{} // see mayHaveRun
	complete bool                       // the table waits for no more reports
}

func newGroup(k remote.Claim) *Group {
	return &Group{Claim: k, reported: map[*Process]struct{}{}, placed: map[remote.Target]*placement{}, history: map[remote.Target]struct{}{}}
}

// GroupOf returns the log group of a token, or nil if this server does not own it.
func (t *Table) GroupOf(token uint64) *Group { return t.groups[remote.GroupOf(token, len(t.groups))] }

// Groups yields the log groups of this server.
func (t *Table) Groups(yield func(*Group) bool) {
	for _, g := range t.groups {
		if g != nil && !yield(g) {
			return
		}
	}
}

// HasReport reports whether a process has accepted this server as the owner of a log group, which
// may be nil.
func (g *Group) HasReport(p *Process) bool {
	if g == nil {
		return false
	}
	_, ok := g.reported[p]
	return ok
}

// Open notes that the server has begun to accept sessions.
func (t *Table) Open() {
	t.beat, t.listed = t.now, 0
	t.timers.Arm(t.now.Add(t.config.Lease), func(t *Table) {
		if !t.inCluster {
			t.listed, t.changed = t.config.Lease, true
		}
	})
}

// JoinCluster makes the table that of a new node. The owner has stopped its log groups. Processes may
// have forgotten a node that was declared dead, so they get another lease to find it.
func (t *Table) JoinCluster(groups int) {
	t.inCluster, t.groups = true, make([]*Group, groups)
	t.beat, t.listed = t.now, 0
}

// beatGapMax is the most time that counts between two beats, which come every 300 ms.
const beatGapMax = 500 * time.Millisecond

// Beat counts the time in which processes could find this node, up to a lease. They cannot
// while the node is paused or the database is away.
func (t *Table) Beat() {
	if !t.isKnown() {
		t.listed += min(time.Duration(t.now-t.beat), beatGapMax)
		t.beat, t.changed = t.now, true
	}
}

// isKnown reports whether all processes have had a lease to find this server.
func (t *Table) isKnown() bool { return t.listed >= t.config.Lease }

// OpenGroup adds a log group of this node.
func (t *Table) OpenGroup(k remote.Claim) {
	t.groups[k.Group] = newGroup(k)
	t.groups[k.Group].complete = k.Epoch == 1 || invariant.Mutated(invariant.SkipReports) // no earlier owner has placed an actor
}

// StopGroup forgets a log group and withdraws its attempts. They continue in their processes,
// and the next owner adopts them.
func (t *Table) StopGroup(g *Group) {
	for _, a := range slices.AppendSeq(t.runningIf(func(*Attempt) bool { return true }), t.Waiting) {
		if a.group == g {
			t.Withdraw(a)
		}
	}
	g.unplaceIf(func(*placement) bool { return true })
	for _, p := range t.processes {
		t.forgetGroup(p, g)
	}
	t.groups[g.Group] = nil
}

// isComplete reports whether the table knows all actors and attempts of a log group: the server is
// known, and each process with a session has reported.
func (t *Table) isComplete(g *Group) bool {
	g.complete = g.complete || (t.isKnown() && !slices.ContainsFunc(t.processes, func(p *Process) bool { return p.OffersAnything() && !g.HasReport(p) }))
	return g.complete
}

// knowsActor reports whether an attempt need not wait for more reports.
func (t *Table) knowsActor(a *Attempt) bool {
	if !a.Inherited && (!t.inCluster || a.Invocation.Target.IsService()) {
		return true
	}
	return t.isComplete(a.group) || (t.inCluster && a.group.placed[a.Invocation.Target] != nil)
}

// Report accepts the report of a process on a log group. It returns an actor if the process must
// end, because that actor may have run in another one.
func (t *Table) Report(p *Process, r *remote.Report) (stale *remote.Target) {
	g := t.GroupOf(uint64(r.Claim.Group))
	if g == nil || g.Claim != r.Claim || p.Left != "" {
		return nil // the process gets a newer view
	}

	t.changed = true
	if !g.HasReport(p) {
		stale = t.expireIfStale(p, g, r.Actors)
		if stale != nil {
			return stale
		}

		g.reported[p] = struct{}{}
		for _, actor := range r.Actors {
			// If the actor may have run elsewhere meanwhile, this instance is stale, and its changes would overwrite newer
			// state. Only a process that has announced Discards gets this kind of eviction.
			if !t.inCluster && p.Hello.Discards && (g.placed[actor] != nil || g.mayHaveRun(actor)) {
				p.stale[actor] = &remote.Eviction{Actor: actor, Stale: true}
			} else if g.placed[actor] == nil {
				t.placeActor(g, actor, p)
			}
		}
	}

	if p.expired {
		t.send(p, EffectExpire, &g.Claim)
	} else {
		t.evictStale(p)
		t.resume(p, g, r.Live)
	}
	return nil
}

// expireIfStale ends a process of a cluster whose instances of actors may be stale, and returns one of
// them. They are stale if the report comes after the table has stopped waiting. If two processes
// have the same actor, one has missed an owner; the table cannot tell which, and ends both.
func (t *Table) expireIfStale(p *Process, g *Group, actors []remote.Target) (stale *remote.Target) {
	expire := func(p *Process) {
		p.expired = true
		t.send(p, EffectExpire, &g.Claim)
	}

	for n, actor := range actors {
		other := g.placed[actor]
		if !t.inCluster || (!g.complete && other == nil) {
			continue
		}
		stale = &actors[n]
		if !g.complete && !other.at.expired {
			expire(other.at)
		}
	}

	if stale != nil {
		expire(p)
	}
	return stale
}

// resume repeats the frames of a log group that a broken connection may have lost: the process
// recognises the assignments that it has started. Attempts in its report that another process
// makes are stale.
func (t *Table) resume(p *Process, g *Group, live []remote.Attempt) {
	for _, a := range t.runningIf(func(a *Attempt) bool { return a.at == p && a.group == g }) {
		t.emit(Effect{Kind: EffectAssign, Process: p, Attempt: a})
	}

	if !invariant.Mutated(invariant.KeepMoves) {
		g.cancelMoves(p)
	}
	for a := range t.Waiting {
		if a.at == p && a.group == g {
			a.asked, a.allowed = false, false
		}
	}

	for _, l := range live {
		if t.running[l.Token] == nil {
			p.unadopted[l.Token] = l.Attempt
			t.takeLater(p, l.Token)
		} else if t.Current(p, l.Token, l.Attempt) == nil {
			t.send(p, EffectStale, &l)
		}
	}
}
