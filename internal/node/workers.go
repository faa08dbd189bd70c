package node

import (
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// openWorkers lets workers report to the log group. Their attempts bypass the search: they cannot end
// this process.
func (g *group) openWorkers() {
	if hub := g.config.Workers; hub != nil {
		done := func(p msg.Partition, o *msg.TaskOutcome) {
			g.driver.Command(p, msg.Command{Kind: msg.CommandTask, Task: o})
		}
		identity := g.config.Host.Identity()
		g.workers = hub.Open(remote.Claim{Group: identity.Group, Epoch: uint64(g.epoch)}, g.now, done, g.heartbeat, identity)
	}
}

// explaining is the waiter of a request for pending steps. The engine takes each attempt that it has asked for
// as running, also one that waits for a worker, for room in this process, or in the search.
type explaining struct {
	group  *group
	target msg.Ref
	run    msg.Index
	caller msg.Waiter
}

// Answer implements msg.Waiter.
func (e *explaining) Answer(reply msg.Reply) {
	e.group.workers.Explain(e.target, e.run, reply.Pending)
	for n := range reply.Pending {
		x := &reply.Pending[n]
		if x.Obstacle != msg.ObstacleRuns || x.Task == nil {
			continue
		}
		task := msg.TaskID{Target: e.target, Name: msg.TaskName{Run: e.run, Step: x.Step}}
		if age, runs := e.group.activities.RunningFor(task); runs {
			x.Began = e.group.now().Add(-age)
		} else if e.group.activities.LacksRoom(task) || e.group.search.holds(task) {
			x.Obstacle = msg.ObstacleQueue
		}
	}
	deadlock.ShowCalls(e.target, e.run, reply.Pending, e.group.workers, e.group.activities)
	e.caller.Answer(reply)
}
