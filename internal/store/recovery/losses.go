package recovery

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// AddLosses lets the result of CheckProgram also record each new loss of a host.LossyLog. The partitions get the field
// log with them.
func (k *NewKinds) AddLosses(group []partition.Recovered, losses []string, now msg.Time) {
	if len(losses) == 0 {
		return
	}
	for _, p := range group {
		now = max(now, p.Engine.Tables().Time+1) // the clock may have gone back
	}

	stored := msg.NewFieldLog(group[0].Engine.Tables().Rules.Values())
	for _, name := range losses {
		if !stored.HasLoss(name) {
			k.Rules = append(k.Rules, msg.LossRule(name, now))
		}
	}

	log := msg.NewFieldLog(slices.Concat(stored.Rules(), k.Rules))
	for _, p := range group {
		p.Engine.SetFieldLog(log)
	}
}
