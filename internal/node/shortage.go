package node

import (
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// announceShortage tells the partitions whether the process is short of memory. During a shortage
// they also take checkpoints: a deleted entity keeps some memory until then, and the next start
// has less of the log to read.
func (g *group) announceShortage(short bool) {
	g.announcing.Lock()
	defer g.announcing.Unlock()
	if g.store != nil {
		short = short || g.config.Rows.Budget.IsShort()
	}
	for _, p := range g.config.Host.Identity().Owned() {
		g.driver.Command(p, msg.Command{Kind: msg.CommandShortage, Short: short})
	}
	if !short || g.store != nil {
		return
	}
	for loop := range g.loops {
		g.driver.Tell(loop, partition.Input{Kind: partition.InputSweep})
	}
}
