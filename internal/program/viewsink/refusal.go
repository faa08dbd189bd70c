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

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file handles the rows that a target refuses (docs/adr/0092).

const (
	// refusalRounds is the number of rounds after which a refused row is tried again: half a minute if nothing else changes.
	refusalRounds = 30
	// refusalsMax bounds the refusals in the state, each of a few KiB at most. A new attempt finds the others again.
	refusalsMax = 64
)

// refusal is a row at which the sealed set of a partition waits. Its JSON is stored.
type refusal struct {
	Partition msg.Partition `json:"partition"`
	Open      msg.Index     `json:"open"`  // of the feed
	After     place         `json:"after"` // the target has the set up to here
	Place     place         `json:"place"` // the rows between After and this one were skipped, or are in the open set
	Value     string        `json:"value"` // see digest
	Problem   string        `json:"problem"`
	Skip      bool          `json:"skip,omitempty"` // an operator has made it a dead letter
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

func (r *refusal) isOf(row Row) bool {
	return string(r.Place) == row.Key && r.Value == digest(row.Value)
}

// errWaits ends the write of a set at a refusal.
var errWaits = errors.New("the set waits at a refused row")

// refused returns the refusals for the state.
func (f *flow) refused() []refusal {
	all := slices.SortedFunc(maps.Values(f.refusals), func(a, b refusal) int { return cmp.Compare(a.Partition, b.Partition) })
	return all[:min(len(all), refusalsMax)]
}

// resume returns the place after which a set is to be written, or errWaits.
func (f *flow) resume(ctx context.Context, p msg.Partition, feed view.Feed) (after string, _ error) {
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
	q := view.Query{View: f.feed.View, Span: view.Span{From: key, Before: key + "\x00"}}
	page, err := f.Door.find(ctx, q.Request(p))
	if len(page.Rows) == 0 {
		return digest(nil), faultOf(err)
	}
	return digest(page.Rows[0].Value), nil
}

// writeBatch is Target.Write without the row that an operator has skipped. If the target refuses an outdated row, it
// leaves that out, too. Each repeat has fewer rows.
func (f *flow) writeBatch(ctx context.Context, b *Batch) (string, error) {
	known := f.refusals[b.Partition]
	b.Rows = slices.DeleteFunc(b.Rows, func(row Row) bool { return row.Key < string(known.Place) || known.Skip && known.isOf(row) })
	for {
		reached, err := f.target.Write(ctx, b)
		refused, isRefused := errors.AsType[*broker.RefusedError](err)
		if !isRefused && !errors.Is(err, ErrUnfit) {
			return reached, err
		}
		if isRefused && refused.Index > 0 {
			b.After, b.Rows = b.Rows[refused.Index-1].Key, b.Rows[refused.Index:]
		}
		switch rows, failure := f.withoutOutdated(ctx, b, isRefused); {
		case failure != nil:
			return "", failure
		case len(rows) < len(b.Rows):
			b.Rows = rows
		case !isRefused:
			return "", err
		default:
			if !known.isOf(rows[0]) {
				f.refusals[b.Partition] = f.refusalOf(b, refused)
			}
			return "", errWaits
		}
	}
}

// withoutOutdated returns the rows of a batch that the view still has in this state. The open set has the later state of the
// others. If the target has refused the first row, and that is not outdated, the others do not matter.
func (f *flow) withoutOutdated(ctx context.Context, b *Batch, isFirstRefused bool) (rows []Row, _ error) {
	for n, row := range b.Rows {
		switch now, err := f.present(ctx, b.Partition, row.Key); {
		case err != nil:
			return nil, err
		case now != digest(row.Value):
		case n == 0 && isFirstRefused:
			return b.Rows, nil
		default:
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// refusalOf describes the refusal of the first row of a batch.
func (f *flow) refusalOf(b *Batch, cause error) refusal {
	row := &b.Rows[0]
	name := fmt.Sprintf("the row of %s %.200q in group %.100q", row.Kind(), row.Ref.Key, row.Group)
	if row.Source != "" {
		name += fmt.Sprintf(", entry %.100q", row.Source)
	}
	if row.Value == nil {
		name = "to delete " + name
	}
	sink, _, _ := strings.Cut(f.feed.Name, "/")
	problem := fmt.Sprintf("%s refuses %s: %.*s; correct its state or the target, or run holdfast sink skip %s", f.To, name, problemBytesMax, cause, sink)
	return refusal{Partition: b.Partition, Open: b.Feed.Open, After: place(b.After), Place: place(row.Key), Value: digest(row.Value), Problem: strings.ToValidUTF8(problem, "?")}
}

// shownRefusal returns the refusal that is the problem of the sink, or nil.
func (s *state) shownRefusal() *refusal {
	if n := slices.IndexFunc(s.Refused, func(r refusal) bool { return !r.Skip }); n >= 0 && s.Problem == "" {
		return &s.Refused[n]
	}
	return nil
}

// skip sends the dead letter to the sink itself, because only an input can become one.
func (t *turn) skip(r *topic.SinkRequest) {
	shown := t.shownRefusal()
	if shown == nil {
		t.outcome.Err = topic.NothingToSkip(r.Name)
		return
	}
	shown.Skip = true
	t.outcome.Sends = []msg.Outgoing{{Target: t.Message.Target, Handler: handlerEnded, Payload: msg.Payload{Body: jsonOf(&result{Skipped: shown.Problem})}}}
}

// handleSkipped makes that letter. The row is still in the view, so a redelivery, which has no number, copies the view.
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
		if !slices.Contains(t.Refused, r) {
			t.report(r.Problem)
		}
	}
	t.Refused = all
}
