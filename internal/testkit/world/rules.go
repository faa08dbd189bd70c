package world

// raiseBits bounds the records before a raise at 2^raiseBits. Each power of two is as likely as the others, so that
// short worlds and long ones both see raises while their runs are open.
const raiseBits = 11

// hasRules returns engine.Facts.HasRules for a log group. As in a real cluster, each group has its own moment, and
// neither a crash nor a move takes it back.
func (w *World) hasRules(group uint16) func() bool {
	if !w.config.RaisesRules {
		return func() bool { return true }
	}
	scale := 1 << w.newRandom(0, 1<<45).IntN(raiseBits)
	records := scale + w.newRandom(uint64(group), 1<<46).IntN(scale)
	if w.result.Records < records {
		w.trace.Line(w.clock, "log group %d has the old rules until the world has %d records", group, records)
	}
	return func() bool { return w.result.Records >= records }
}
