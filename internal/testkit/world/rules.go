package world

import "github.com/holdfast-io/holdfast/internal/msg"

// raiseBits bounds the records before a raise at 2^raiseBits. Each power of two is as likely as the others, so that
// short worlds and long ones both see raises while their runs are open.
const raiseBits = 11

// rulesOf returns engine.Facts.Rules for a log group. As in a real cluster, each group has its own moment for the
// raise, and neither a crash nor a move takes it back.
func (w *World) rulesOf(group uint16) func() msg.Rules {
	raiseAt := 0
	if w.config.RaisesRules {
		scale := 1 << w.newRandom(0, 1<<45).IntN(raiseBits)
		raiseAt = scale + w.newRandom(uint64(group), 1<<46).IntN(scale)
	}
	if w.result.Records < raiseAt {
		w.trace.Line(w.clock, "log group %d has the old rules until the world has %d records", group, raiseAt)
	}

	return func() msg.Rules {
		if w.config.KeepFormat || w.result.Records < raiseAt {
			return msg.RulesUnified
		}
		return msg.RulesNewest
	}
}
