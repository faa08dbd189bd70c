package node

import (
	"github.com/holdfast-io/holdfast/internal/engine/partition"
)

// evictErasedRuns takes erased runs out of the program's memory. They get no further turn that would do so.
func (g *group) evictErasedRuns(erased []partition.ErasedRuns) {
	if g.config.Workflows == nil {
		return
	}
	for _, runs := range erased {
		g.config.Workflows.EvictErasedWorkflow(runs.Target, runs.Last)
	}
}

// evictRuns takes the runs of a stopped group out of the program's memory, since only the next owner sees their erasure.
func (g *group) evictRuns() {
	if g.config.Workflows != nil {
		g.config.Workflows.EvictWorkflowsOf(g.config.Host.Identity().Owned())
	}
}
