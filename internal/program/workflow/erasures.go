package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// erasuresMin is the number of erasures that a cache remembers at least, and half of the most. An erasure matters
// only until the turn that it has abandoned ends, and a node needs far longer for so many than for a turn.
const erasuresMin = 4096

// erasures has the latest erased IDs, each with the highest number of an erased run. The zero value is empty.
type erasures struct {
	newer, older map[msg.Ref]msg.Index
}

func (e *erasures) add(target msg.Ref, last msg.Index) {
	if e.newer == nil || len(e.newer) == erasuresMin {
		e.older = e.newer
		e.newer = map[msg.Ref]msg.Index{}
	}
	e.newer[target] = last
}

// has reports whether a run was erased.
func (e *erasures) has(r *run) bool {
	if e.newer == nil {
		return false
	}
	last := max(e.newer[r.target], e.older[r.target])
	return last != 0 && r.number <= last
}
