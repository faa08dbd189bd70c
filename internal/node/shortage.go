package node

import (
	"log/slog"
	"math"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// announceShortage tells the partitions whether the process or the budget is short of memory.
func (g *group) announceShortage(short bool) {
	g.announcing.Lock()
	defer g.announcing.Unlock()
	short = short || g.config.Rows.Budget.IsShort()
	for _, p := range g.config.Host.Identity().Owned() {
		g.driver.Command(p, msg.Command{Kind: msg.CommandShortage, Short: short})
	}
}

// heavyShare makes a run heavy if its open inputs take a quarter of the memory. A shortage is then not far.
const heavyShare = 4

// heavyRunBytes returns engine.Limits.HeavyRunBytes for the lower of the limits that can cause a shortage.
func (c *Config) heavyRunBytes() int {
	limit := c.Memory.Status().Limit.Bytes
	if b := c.Rows.Budget; b != nil && b.strict && (limit == 0 || b.limit < limit) {
		limit = max(b.limit, heavyShare*excessMin)
	}
	return int(min(limit/heavyShare, math.MaxInt))
}

// logHeavy names the runs whose open inputs fill the memory.
func logHeavy(logger *slog.Logger, f *msg.Findings) {
	for _, run := range f.Heavy {
		facts := []any{"kind", run.Ref.Kind, "key", run.Ref.Key, "activities", run.Activities, "input_bytes", run.Bytes,
			"see", "docs/guide/how-to/scopes.md#wait-for-a-condition"}
		if f.Short {
			logger.Error("short of memory, and the open activities of one run hold much of it: let them finish or cancel the run, and start fewer at a time", facts...)
		} else {
			logger.Warn("the inputs of a run's open activities take over a quarter of the memory: start a few at a time, in a loop with holdfast.When", facts...)
		}
	}
}
