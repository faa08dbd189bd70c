package node

import (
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
		g.workers = hub.Open(remote.Claim{Group: g.config.Host.Identity().Group, Epoch: uint64(g.epoch)}, g.now, done, g.heartbeat)
	}
}
