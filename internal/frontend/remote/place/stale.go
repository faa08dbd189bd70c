package place

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// A single server places actors without waiting for reports, so a process may come back with an instance whose
// actor has run elsewhere. The process discards that instance, and keeps its others (docs/design/sidecar.md#containers-end-alone).

// historyMax bounds the actors that a single server remembers, to about a megabyte. Processes report long before
// that many were placed, and after it all their instances count as stale.
const historyMax = 10_000

func (t *Table) remember(g *Group, actor remote.Target) {
	if !t.inCluster && len(g.history) < historyMax {
		g.history[actor] = struct{}{}
	}
}

// mayHaveRun reports whether this run of a single server may have given an attempt of an actor to a process.
func (g *Group) mayHaveRun(actor remote.Target) bool {
	_, ran := g.history[actor]
	return ran || len(g.history) == historyMax
}

// evictStale asks a process to discard its stale instances.
func (t *Table) evictStale(p *Process) {
	all := func(*remote.Eviction) bool { return true }
	for _, e := range pick(p.stale, all, func(a, b *remote.Eviction) int { return cmp.Compare(a.Actor.Key(), b.Actor.Key()) }) {
		t.send(p, EffectEvict, e)
	}
}

// HasStale reports whether a change of an actor by the process may come from a stale instance.
func (p *Process) HasStale(actor remote.Target) bool { return p.expired || p.stale[actor] != nil }
