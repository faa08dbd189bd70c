package node

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// postponedPause is the time between two attempts at a postponed conversion. Each asks the database.
const postponedPause = 2 * time.Second

// convertPostponed converts the log groups that have waited for older nodes, until the membership ends. A log
// group pauses for that, so it begins only while all are served.
func (n *ClusterNode) convertPostponed() {
	for retry.Sleep(n.running, postponedPause) {
		groups := n.local()
		at := slices.IndexFunc(groups, func(g *group) bool { return g.postponed })
		if at < 0 || n.leaving.Load() || len(n.relay.Missing()) > 0 {
			continue
		}
		if groups[at].raiser.raise(n.running, msg.ReaderRows) == nil {
			n.reopen(groups[at])
		}
	}
}

// reopen stops a log group, unless it is stopping. The next beat opens it again.
func (n *ClusterNode) reopen(g *group) {
	number := g.config.Host.Identity().Group
	n.mu.Lock()
	runs := n.member.Yield(number, g.epoch)
	n.mu.Unlock()
	if runs {
		n.closeGroup(number)
		n.hurryBeat()
	}
}
