package world

import (
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
)

// compareLiveRunIndexes compares the indexes of runs of all log groups.
func (w *World) compareLiveRunIndexes() {
	for g := range w.groups {
		for _, one := range g.engines {
			w.compareRunIndex("is at rest", one)
		}
	}
}

// compareRunIndex checks that lists and counts from the indexes of a partition are those of its instances.
func (w *World) compareRunIndex(how string, one partition.Recovered) {
	if _, err := engine.CheckRunIndex(one.Engine); err != nil {
		w.fail(ByRebuild, "partition %d %s, and %v", one.ID, how, err)
	}
	if _, err := engine.CheckOpenIndex(one.Engine); err != nil {
		w.fail(ByRebuild, "partition %d %s, and %v", one.ID, how, err)
	}
}
