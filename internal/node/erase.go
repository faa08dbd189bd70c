package node

import (
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// erase passes a step of an erasure to its partition if all nodes are upgraded. An older node would keep the
// data in its files, and show it among the last changes.
func (g *group) erase(p msg.Partition, c msg.Command) {
	g.raiser.start(func() {
		if refusal := g.config.Members.Admit(g.raiser.running, rollout.Erasure); refusal != nil {
			c.Waiter.Answer(msg.Reply{Err: refusal})
			return
		}
		g.driver.Command(p, c)
	})
}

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
