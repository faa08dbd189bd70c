package pools

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// This file places the attempts with a worker key (docs/design/workers.md#worker-keys). The worker of a key follows from
// the names of the workers alone, so all nodes choose the same one.

// lane has the attempts of a line that wait for one worker.
type lane struct {
	peer    *Peer // nil: there is no worker, or the node has just started
	waiting fair.Line[*attempt]
}

// seedOf returns the number from which the scores of a worker follow.
func seedOf(name string) uint64 {
	sum := msg.FingerprintOf("worker", name)
	return binary.BigEndian.Uint64(sum[:])
}

// score mixes a key with the name of the worker, by the finaliser of SplitMix64. Nodes of different releases must agree on it.
func (p *Peer) score(key uint32) uint64 {
	x := p.seed ^ uint64(key)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// outranks reports whether a key prefers the worker to another one. It prefers the worker that it names, and then the
// higher score. The score also decides between names with one hash, so the order in which workers connect never matters.
func (p *Peer) outranks(other *Peer, key uint32) bool {
	if isNamed := p.ownKey == key; isNamed != (other.ownKey == key) {
		return isNamed
	}
	return p.score(key) > other.score(key)
}

// workerOfKey returns the worker that outranks all others, or nil. A worker without a connection keeps its keys until it is given up.
func (a *attempt) workerOfKey() (best *Peer) {
	t := a.group.table
	if !t.settled {
		return nil
	}
	key := a.run.Task.WorkerKey
	for _, p := range t.peers {
		if !p.draining && (best == nil || p.outranks(best, key)) && p.serves(a.line.Activity) {
			best = p
		}
	}
	return best
}

// chooseLane sets the lane of an attempt that is about to wait, if it has a key.
func (a *attempt) chooseLane() {
	if a.run.Task.WorkerKey == 0 || a.placed != nil {
		return
	}
	p := a.workerOfKey()
	a.lane = a.line.laneOf(p)
	if a.lane == nil {
		a.lane = &lane{peer: p}
		a.line.lanes = append(a.line.lanes, a.lane)
	}
}

// waitsIn returns the list of a waiting attempt.
func (a *attempt) waitsIn() *fair.Line[*attempt] {
	switch {
	case a.placed != nil:
		return &a.placed.waiting
	case a.lane != nil:
		return &a.lane.waiting
	}
	return &a.line.waiting
}

// accepts reports whether the place or the key of a waiting attempt allows a worker.
func (a *attempt) accepts(p *Peer) bool {
	if a.placed != nil {
		return p.Hello.Pool == a.run.Task.Place
	}
	return a.lane == nil || a.lane.peer == p
}

func (l *line) laneOf(p *Peer) *lane {
	for _, own := range l.lanes {
		if own.peer == p {
			return own
		}
	}
	return nil
}

// keyedFor returns the number of attempts that wait for a worker because of their keys.
func (l *line) keyedFor(p *Peer) int {
	if own := l.laneOf(p); own != nil {
		return own.waiting.Len()
	}
	return 0
}

// keyedFor is line.keyedFor for all lines of the node.
func (t *Table) keyedFor(p *Peer) (count int) {
	for g := range t.Groups {
		for n := range g.lines {
			count += g.lines[n].keyedFor(p)
		}
	}
	return count
}

// unassigned returns the number of attempts without a place that are at no worker.
func (l *line) unassigned() int {
	count := l.waiting.Len() + l.aside
	for _, own := range l.lanes {
		count += own.waiting.Len()
	}
	return count
}

// awaitWorkers lets keys wait until the workers have had the time to find a node that has just started.
// The first one to connect would otherwise get all keys.
func (t *Table) awaitWorkers() {
	if t.settling == nil {
		t.settling = t.after(t.patience(), func() {
			t.settled = true
			t.moveKeys()
		})
	}
}

// Joined lets keys wait as after a start, because a node may have given up its workers while it was cut off from its cluster.
// No log group may be open.
func (t *Table) Joined() {
	t.timers.Disarm(t.settling)
	t.settling = nil
	t.settled = false
}

// moveKeys follows each change of the workers.
func (t *Table) moveKeys() {
	for g := range t.Groups {
		if slices.ContainsFunc(g.lines, func(l line) bool { return len(l.lanes) > 0 }) {
			g.rebuildLanes()
			g.dispatch()
		}
	}
}

// rebuildLanes puts each waiting attempt with a key into the lane of its present worker, the oldest first.
func (g *Group) rebuildLanes() {
	g.planAllAsks()
	for n := range g.lines {
		g.lines[n].lanes = nil
	}
	for _, a := range g.oldestFirst() {
		if a.stage == stageWaiting && a.lane != nil {
			a.lane.waiting.Remove(&a.link)
			a.chooseLane()
			a.lane.waiting.Push(&a.link, a, a.run)
		}
	}
}

// oldestFirst returns all attempts of the group.
func (g *Group) oldestFirst() []*attempt {
	return slices.SortedFunc(maps.Values(g.byToken), func(a, b *attempt) int { return cmp.Compare(a.order, b.order) })
}
