package inventory

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// This file has the messages with which a check chooses the recent runs, and then reads their journals. The newest
// runs of a workflow may be in any partition, so no partition can choose alone (docs/design/changing-workflows.md#the-deployment-check).

// RecentRunsMax bounds the ended runs of a workflow that a check replays. A branch that one run in twenty takes
// is among them 99 times in 100.
const RecentRunsMax = 100

// Recent names a run that has completed, failed or been cancelled.
type Recent struct {
	Ref       msg.Ref
	Started   msg.Time
	Partition int // set by the reader
}

// Fields implements codec.Noun.
func (r *Recent) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &r.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Time(2, &r.Started)
}

// Newest sorts the runs of one workflow, the newest first, and drops repeats. It keeps one more than RecentRunsMax,
// which shows that some are left out.
func Newest(runs []Recent) []Recent {
	slices.SortFunc(runs, func(a, b Recent) int {
		return cmp.Or(cmp.Compare(b.Started, a.Started), strings.Compare(b.Ref.Key, a.Ref.Key))
	})
	runs = slices.Compact(runs)
	return runs[:min(len(runs), RecentRunsMax+1)]
}

// Wanted asks for the journal of an ended run.
type Wanted struct {
	Ref      msg.Ref
	BytesMax int // of this journal, together with the earlier ones of its workflow in the page
}

// Fields implements codec.Noun.
func (w *Wanted) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &w.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 2, 32, &w.BytesMax)
}
