package recovery

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// HasRestore reports whether a log group has recorded the restore with a mark. Each replica has a mark of its own.
func HasRestore(group []partition.Recovered, mark msg.Time, isReplica bool) bool {
	recorded := msg.NewFieldLog(group[0].Engine.Tables().Rules.Values()).RestoredAt()
	if recorded == mark {
		return true
	}

	// An activation records its own time, which is later than the mark. Only another replica may have recorded an
	// earlier one. An older restore can have either time too, but no record follows the mark then.
	mayMatch := recorded > mark || isReplica && recorded != 0
	return mayMatch && slices.ContainsFunc(group, func(p partition.Recovered) bool { return p.Engine.Tables().Time >= mark })
}
