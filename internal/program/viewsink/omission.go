package viewsink

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// This file keeps the earlier rows of a refused change in the target, until a later change replaces them.

const (
	// omissionsBytesMax bounds the JSON of the omissions, which each turn stores: some hundred usual ones.
	// Outdated rows get half of it, so that they leave room for skips.
	omissionsBytesMax = 128 << 10
	// keptBytesMax bounds the places that one omission keeps.
	keptBytesMax = 16 << 10
)

// omission is a refused change that is left out, because it was skipped or is outdated. It takes effect once it is in the
// state. Its JSON is stored.
type omission struct {
	Partition msg.Partition `json:"partition"`
	Open      msg.Index     `json:"open"` // of the feed
	Place     place         `json:"place"`
	Value     string        `json:"value"`          // see digest
	Kept      []place       `json:"kept,omitempty"` // rows whose deletion waits for the next change at Place
}

func (o omission) is(other omission) bool {
	return o.Place == other.Place && o.Open == other.Open && o.Value == other.Value
}

func (o omission) keepsLeftoversOf(of origin) bool {
	return slices.ContainsFunc(o.Kept, place.isLeftovers) && o.Place.origin() == of
}

// deletion returns the deletion of a kept row.
func (p place) deletion() Row {
	at, _ := view.ParsePlace(strings.TrimPrefix(string(p), leftoversPrefix)) // only a StoredRow has no place, and it needs none
	return Row{Place: at, Key: string(p), isKept: true}
}

func (p place) origin() origin    { return new(p.deletion()).origin() }
func (p place) isLeftovers() bool { return strings.HasPrefix(string(p), leftoversPrefix) }

// keptFor returns the rows that stay in the target if a row of a window is left out.
func (f *flow) keptFor(w *window, index int) (kept []place) {
	row, size := w.Rows[index], 0
	start, end := MoveAround(w.Rows, index)
	move := w.Rows[start:end]
	has := func(group string, deleted bool) bool {
		return slices.ContainsFunc(move, func(r Row) bool { return r.Group == group && (r.Value == nil) == deleted })
	}

	// A move writes a new row and deletes the earlier one. If the new row is left out, the earlier one has to stay.
	staysInGroup := has(row.Group, true)
	for _, other := range slices.Backward(move) {
		isEarlier := row.Value != nil && other.Value == nil && (other.Group == row.Group || (!staysInGroup && !has(other.Group, false)))
		if (other.isKept && !row.isKept) || (isEarlier && size < keptBytesMax && !f.hasNotArrived(other)) {
			kept = append(kept, place(other.Key))
			size += len(other.Key)
		}
	}

	mayBeLeftover := f.Phase == phaseCopy || slices.ContainsFunc(f.omissions, func(o omission) bool { return o.keepsLeftoversOf(row.origin()) })
	if mayBeLeftover && !f.isToTopic() && row.Value != nil && !slices.ContainsFunc(kept, place.isLeftovers) {
		kept = append(kept, place(leftoversPrefix+row.Key))
	}
	return kept
}

// hasNotArrived reports whether the move of a row to its place was left out.
func (f *flow) hasNotArrived(row Row) bool {
	return slices.ContainsFunc(f.Omitted, func(o omission) bool {
		return string(o.Place) == row.Key && slices.ContainsFunc(o.Kept, func(p place) bool { return !p.isLeftovers() })
	})
}

// omit adds the omission of a refused row if there is room, and reports whether it did. The partition then waits for the next attempt.
func (f *flow) omit(r refusal, kept []place, bytesMax int) bool {
	if len(jsonOf(f.omissions)) >= bytesMax {
		return false
	}
	f.omissions = slices.DeleteFunc(f.omissions, func(o omission) bool { return o.Place == r.Place })
	f.omissions = append(f.omissions, omission{r.Partition, r.Open, r.Place, r.Value, kept})
	r.Skip = true
	f.refusals[r.Partition] = r
	return true
}

// isUnstored reports whether a partition has an omission that the state lacks, or has deleted rows that the state keeps.
func (f *flow) isUnstored(p msg.Partition) bool {
	isNew := func(o omission) bool { return o.Partition == p && !slices.ContainsFunc(f.Omitted, o.is) }
	hasEnded := func(o omission) bool {
		return o.Partition == p && len(o.Kept) > 0 && !slices.ContainsFunc(f.omissions, o.is)
	}
	return slices.ContainsFunc(f.omissions, isNew) || slices.ContainsFunc(f.Omitted, hasEnded)
}

// isOmitted reports whether a row is left out of its set. A copy may read a later state, which the next set has, too.
func (f *flow) isOmitted(w *window, row Row) bool {
	return slices.ContainsFunc(f.omissions, func(o omission) bool {
		if o.Partition != w.Partition || o.Open != w.Feed.Open {
			return false
		}
		isSameRow := string(o.Place) == row.Key && (w.Feed.Sealed == 0 || o.Value == digest(row.Value))
		return isSameRow || slices.Contains(o.Kept, place(row.Key))
	})
}

func (w *window) has(p place) bool {
	return slices.ContainsFunc(w.Rows, func(row Row) bool { return row.Key == string(p) })
}

func (w *window) mayEnd(o omission) bool { return o.Partition == w.Partition && o.Open < w.Feed.Open }

// endedBy returns the omissions whose rows change again in a window.
func (f *flow) endedBy(w *window) []omission {
	return slices.DeleteFunc(slices.Clone(f.omissions), func(o omission) bool {
		return !w.mayEnd(o) || !w.has(o.Place)
	})
}

// addKept adds the deletions of the rows that ended omissions have kept, unless the view has them again.
func (f *flow) addKept(ctx context.Context, w *window, ended []omission) error {
	for _, o := range ended {
		for _, kept := range o.Kept {
			isShared := kept.isLeftovers() && slices.ContainsFunc(f.omissions, func(other omission) bool {
				return other.keepsLeftoversOf(kept.origin()) && !slices.ContainsFunc(ended, other.is)
			})
			now, err := f.present(ctx, w.Partition, string(kept))
			if err != nil {
				return err
			}
			if now == digest(nil) && !isShared && !w.has(kept) {
				w.Rows = append(w.Rows, kept.deletion())
			}
		}
	}
	return nil
}

// forget removes the ended omissions of whose rows a window has none left.
func (f *flow) forget(w *window, ended []omission) {
	for _, o := range ended {
		if !slices.ContainsFunc(w.Rows, func(row Row) bool { return place(row.Key) == o.Place || slices.Contains(o.Kept, place(row.Key)) }) {
			f.omissions = slices.DeleteFunc(f.omissions, o.is)
		}
	}
}

// forgetPassed removes the omissions that keep nothing, once the copy is complete and their feed has advanced.
func (f *flow) forgetPassed(p msg.Partition, feed view.Feed) {
	f.omissions = slices.DeleteFunc(f.omissions, func(o omission) bool {
		return f.Phase == phaseFollow && len(o.Kept) == 0 && ((o.Partition == p && o.Open < feed.Open) || o.Partition == sweep)
	})
}

// spared returns the rows that the end of a copy must not remove.
func (f *flow) spared() (rows []Row) {
	for _, o := range f.omissions {
		rows = append(rows, o.Place.deletion())
		for _, kept := range o.Kept {
			rows = append(rows, kept.deletion())
		}
	}
	return rows
}

// noteOmissions stores the omissions of an attempt. It sends the dead letters to the sink itself, because only an input can become one.
func (t *turn) noteOmissions(r *result) {
	t.Omitted = r.Omitted
	for _, problem := range r.Letters {
		t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.Message.Target, Handler: handlerEnded, Payload: msg.Payload{Body: jsonOf(&result{Skipped: problem})}})
	}
}
