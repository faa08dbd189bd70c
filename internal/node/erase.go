package node

import (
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
