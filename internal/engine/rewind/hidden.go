package rewind

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file repeats the children of runs whose journals are gone. No verdict can name those children, so the lineage of the
// restarted run names their parents, and the new starts pass that on. See docs/design/restarts.md#the-plan-for-descendants.

// HiddenMax bounds those parents, apart from the ones that the restarted run itself calls by a fixed id.
const HiddenMax = passedMax

// IsForLineage reports whether a verdict of a plan is about all children of an id. It has no run number, and is not sent.
func IsForLineage(v msg.RunVerdict) bool { return v.Run.Run == 0 }

// NoteHidden writes such verdicts into a lineage. The work was undone before a time.
func NoteHidden(l *msg.Lineage, verdicts []msg.RunVerdict, before msg.Time) {
	var kept, added []byte
	judged := map[string]bool{}
	for _, v := range verdicts {
		if !IsForLineage(v) {
			continue
		}
		hash := hashOf(v.Run.Workflow)
		judged[hash] = true
		if v.Verdict.Repeats {
			added = append(added, hash...)
		}
	}

	// A parent that an earlier restart has named stays, unless this one has judged it again.
	for hash := range slices.Chunk([]byte(l.Undone), childBytes) {
		if !judged[string(hash)] {
			kept = append(kept, hash...)
		}
	}

	l.Undone = string(kept) + string(added)
	if len(added) > 0 {
		l.UndoneAt = max(l.UndoneAt+1, before)
	}
}
