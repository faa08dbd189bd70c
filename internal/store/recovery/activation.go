package recovery

import (
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// HasRestore reports whether a log group has recorded the restore with a mark.
func HasRestore(group []partition.Recovered, mark msg.Time) bool {
	recorded := msg.NewFieldLog(group[0].Engine.Tables().Rules.Values()).RestoredAt()
	if recorded <= mark {
		return recorded == mark
	}

	// An activation records its own time, which is later than the mark. But so is an earlier restore by a clock that
	// was far ahead, and then no record follows the mark.
	for _, p := range group {
		if p.Engine.Tables().Time >= mark {
			return true
		}
	}
	return false
}
