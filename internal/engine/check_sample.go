package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file chooses the ended runs on which a check tries the queries of a workflow (docs/adr/0260). The runs of one
// version of the code began in one period, so the sample is spread over time, and not over the runs.

// sampledRuns is the size of the sample of a workflow's runs with one status, in all partitions together. Among the
// runs of 30 days, it has one for every 21 minutes.
const sampledRuns = 2048

// sampler chooses the part of a sample that one partition has.
type sampler struct {
	size  int
	phase float64 // from 0 to 1. It differs among the partitions, so that they look at different times
}

func (c *cache) sampler() sampler {
	return sampler{size: max(sampledRuns/c.config.Partitions, 1), phase: float64(c.config.Partition) / float64(c.config.Partitions)}
}

// hasQueries reports whether the program has a workflow with queries under a name.
func (t *bindingTable) hasQueries(name string) bool {
	k := t.kinds[name]
	return k != nil && k.HasQueries()
}

// appendSample appends the oldest and the newest run of a group, and others at equal intervals between them.
func (s sampler) appendSample(refs []msg.Ref, index *runrows.Reader, g *runrows.Group) []msg.Ref {
	if g.Count <= s.size {
		return appendGroup(refs, index, g)
	}
	take := func(span runrows.Span) (first msg.Place) {
		index.Each(g, span, func(row runrows.Row) bool {
			first = msg.Place{Time: row.Started, Ref: row.Ref()}
			refs = append(refs, first.Ref)
			return false
		})
		return first
	}

	oldest := take(runrows.Span{})
	newest := take(runrows.Span{Descending: true})
	interval := float64(newest.Time-oldest.Time) / float64(s.size)

	// After a time without runs, several intervals would find the same one. They take its successors instead.
	for n, last := 0, oldest; n < s.size && last.Ref.Kind != ""; n++ {
		offset := time.Duration((float64(n) + s.phase) * interval)
		last = take(runrows.Span{Since: oldest.Time.Add(offset), After: last})
	}
	return refs
}

// appendGroup appends all runs of a group.
func appendGroup(refs []msg.Ref, index *runrows.Reader, g *runrows.Group) []msg.Ref {
	index.Each(g, runrows.Span{}, func(row runrows.Row) bool {
		refs = append(refs, row.Ref())
		return true
	})
	return refs
}
