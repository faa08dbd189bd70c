package viewsink

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect/erasure"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file handles the rows that a target refuses (docs/design/views.md#refused-rows).

const (
	// refusalRounds is the number of rounds after which a refused row is tried again: half a minute if nothing else changes.
	refusalRounds = 30
	// refusalsMax bounds the refusals in the state, each of a few KiB at most. A new attempt finds the others again.
	refusalsMax = 64
	// sweep takes the place of the partition in the refusal to delete a row of an earlier incarnation.
	sweep = ^msg.Partition(0)
)

// refusal is a row at which the sealed set of a partition waits. Its JSON is stored.
type refusal struct {
	Partition msg.Partition `json:"partition"`
	Open      msg.Index     `json:"open"`  // of the feed
	After     place         `json:"after"` // the target has the set up to here
	At        place         `json:"at"`    // see Row.At; the rows between After and this place were left out
	Place     place         `json:"place"`
	Value     string        `json:"value"` // see digest
	Problem   string        `json:"problem"`
	Skip      bool          `json:"skip,omitempty"` // the row is to be left out
}

// place is a Row.Key, which is no UTF-8.
type place string

// MarshalText implements encoding.TextMarshaler.
func (p place) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(p)), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *place) UnmarshalText(text []byte) error {
	b, err := hex.AppendDecode(nil, text)
	*p = place(b)
	return err
}

// digest identifies the state of a row. Only a deleted one has an empty value.
func digest(value []byte) string { return fmt.Sprintf("%x", msg.FingerprintOf(value)) }

// errWaits ends the write of a set at a refusal.
var errWaits = errors.New("the set waits at a refused row")

// refused returns the refusals for the state.
func (f *flow) refused() []refusal {
	all := slices.Collect(maps.Values(f.refusals))
	sorting.Slice(all, func(a, b refusal) int { return cmp.Compare(a.Partition, b.Partition) })
	return all[:min(len(all), refusalsMax)]
}

// resume returns the place after which a set is to be written, or errWaits.
func (f *flow) resume(ctx context.Context, p msg.Partition, feed view.Feed) (after string, _ error) {
	if f.isUnstored(p) {
		return "", errWaits
	}
	r := f.refusals[p]
	if r.Open != feed.Open {
		delete(f.refusals, p)
		return "", nil
	}
	if f.rounds%refusalRounds != 1 {
		if now, err := f.present(ctx, p, string(r.Place)); err != nil || now == r.Value {
			return "", cmp.Or(err, errWaits)
		}
	}
	return string(r.After), nil
}

// present returns the digest of the state that a row has in the view.
func (f *flow) present(ctx context.Context, p msg.Partition, key string) (string, error) {
	if key >= End {
		return digest(nil), nil
	}
	q := view.Query{View: f.feed.View, Span: view.Span{From: key, Before: key + "\x00"}}
	page, err := f.Door.find(ctx, q.Request(p))
	if len(page.Rows) == 0 {
		return digest(nil), faultOf(err)
	}
	return digest(page.Rows[0].Value), nil
}

// isPassed reports whether a row comes before the one at which its set has waited.
func (f *flow) isPassed(w *window, row Row) bool {
	r := f.refusals[w.Partition]
	isSent := f.isToTopic() && row.Move == string(r.At) && row.Value != nil && row.Key < string(r.Place)
	return isSent || (!row.isKept && row.Key < string(r.At))
}

// handleRefused returns errWaits, or removes a refused row from a window if it is outdated: the open set has its later state.
func (f *flow) handleRefused(ctx context.Context, w *window, refused *broker.RefusedError) error {
	row := w.Rows[refused.Index]
	kept := f.keptFor(w, refused.Index)
	written := refused.Index
	if !f.isToTopic() {
		written, _ = MoveAround(w.Rows, refused.Index)
	}
	w.pass(written)

	r := f.refusalOf(w, row, refused)
	switch now, err := f.present(ctx, w.Partition, row.Key); {
	case err != nil:
		return err
	case now == r.Value:
		f.waitOrSkip(r, kept)
		return errWaits
	case (len(kept) > 0 || f.Phase == phaseCopy) && f.omit(r, kept, omissionsBytesMax/2): // the later state may be refused, too
		return errWaits
	}
	w.Rows = slices.DeleteFunc(w.Rows, func(other Row) bool { return other.Key == row.Key })
	return nil
}

// waitOrSkip notes a refusal, or makes a dead letter of its row if an operator has asked for that.
func (f *flow) waitOrSkip(r refusal, kept []place) {
	switch known := f.refusals[r.Partition]; {
	case known.Place != r.Place || known.Value != r.Value:
		f.refusals[r.Partition] = r
	case !known.Skip:
	case f.omit(r, kept, omissionsBytesMax):
		f.letters = append(f.letters, r.Problem)
	default:
		f.refusals[r.Partition] = r
	}
}

// dropOutdated removes the outdated rows among the first n of a window. If there are none, it returns cause.
func (f *flow) dropOutdated(ctx context.Context, w *window, n int, cause error) error {
	var current []Row
	for _, row := range w.Rows[:n] {
		now, err := f.present(ctx, w.Partition, row.Key)
		if err != nil {
			return err
		}
		if now == digest(row.Value) {
			current = append(current, row)
		}
	}
	if len(current) == n {
		return cause
	}
	w.Rows = slices.Replace(w.Rows, 0, n, current...)
	return nil
}

// mayComplete reports whether a copy has written all rows, and it is time to try the removal of older ones.
func (f *flow) mayComplete() bool {
	_, isRefused := f.refusals[sweep]
	return f.Phase == phaseCopy && (len(f.refusals) == 0 || (len(f.refusals) == 1 && isRefused && f.rounds%refusalRounds == 1))
}

// complete ends a copy, unless the target refuses a row. It first writes the changes since the copy began, because the copy
// misses a row that moves to an earlier place. If earlier attempts have made the copy, the last round has written them.
func (f *flow) complete(ctx context.Context) error {
	if f.copied {
		if err := f.round(ctx); err != nil {
			return err
		}
	}
	if err := f.advanceAll(ctx); err != nil || !f.mayComplete() {
		return err
	}
	err := f.target.CompleteExcept(ctx, f.spared())
	if undeleted, ok := errors.AsType[*UndeletedError](err); ok {
		f.waitOrSkip(f.refusalOf(&window{Partition: sweep}, undeleted.Row, err), nil)
		return nil
	}
	if err == nil {
		delete(f.refusals, sweep)
	}
	return err
}

// refusalOf describes the refusal of a row.
func (f *flow) refusalOf(w *window, row Row, cause error) refusal {
	name := fmt.Sprintf("%s in group %.100q", erasure.RowName(row.Ref), row.Group)
	if row.Source != "" {
		name += fmt.Sprintf(", entry %.100q", row.Source)
	}
	if row.Value == nil {
		name = "to delete " + name
	}
	sink, _, _ := strings.Cut(f.feed.Name, "/")
	problem := fmt.Sprintf("%s refuses %s: %.*s; correct its state or the target, or run holdfast sink skip %s", f.To, name, problemBytesMax, cause, sink)
	return refusal{Partition: w.Partition, Open: w.Feed.Open, After: place(w.After), At: place(row.At()), Place: place(row.Key), Value: digest(row.Value), Problem: strings.ToValidUTF8(problem, "?")}
}

// shownRefusal returns the refusal that is the problem of the sink, or nil.
func (s *state) shownRefusal() *refusal {
	if n := slices.IndexFunc(s.Refused, func(r refusal) bool { return !r.Skip }); n >= 0 && s.Problem == "" {
		return &s.Refused[n]
	}
	return nil
}

// skip lets the next attempt leave the row out, if the view still has it and the target still refuses it.
func (t *turn) skip(r *topic.SinkRequest) {
	shown := t.shownRefusal()
	if shown == nil {
		t.outcome.Err = topic.NothingToSkip(r.Name)
		return
	}
	if t.outcome.Err = r.Shown.Check(r.Name, nil, shown.Problem); t.outcome.Err != nil {
		return
	}
	if len(jsonOf(t.Omitted)) >= omissionsBytesMax {
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "sink %s has no room for more than %d skipped rows: correct the refused row and some of them, or change the target and seek the sink to oldest", r.Name, len(t.Omitted))
		return
	}
	shown.Skip = true
}

// handleSkipped makes the dead letter of a row. The row is still in the view, so a redelivery, which has no number, copies the view.
func (t *turn) handleSkipped(problem string) {
	if t.Message.ID.Number > 0 {
		t.outcome.Err = msg.Errorf(msg.CodeFailed, "an operator has skipped a row (redeliver writes all rows again): %s", problem)
		t.outcome.DeadLetter = t.outcome.Err.Message
	} else if t.exists() {
		t.seek(&topic.SinkRequest{Oldest: true})
	}
}

// noteRefusals stores the refusals of an attempt, and logs the new ones.
func (t *turn) noteRefusals(all []refusal) {
	for _, r := range all {
		if !r.Skip && !slices.Contains(t.Refused, r) {
			t.report(r.Problem)
		}
	}
	t.Refused = all
}
