package feed

import (
	"cmp"
	"context"
	"fmt"
	"sort"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
)

const fieldEntries = msg.FeedEntriesField // row by number

// Bounds of a key, a page and a turn.
const (
	ValueBytesMax  = 64 << 10
	bytesKept      = 64 << 20
	KeepMax        = 100_000 // entries, also if an endpoint needs more; a key is one entity
	PageEntriesMax = 100
	pageBytesMax   = 256 << 10
	trimEntriesMax = 1000
	trimsMax       = 16 // by age, within Feed.For: expired entries gather, so that not each needs a record
)

// turn is the state of one turn of a key.
type turn struct {
	*msg.Turn
	ctx     context.Context
	feed    *Feed
	outcome *msg.Outcome
	root    root
	fields  msg.Fields // without the changes of the turn; nil if the key has no rows
	added   *row       // the entry at root.Last, if this turn has appended it
	before  *row       // the entry before that, if this turn has appended both

	program   *Program
	endpoints []*endpoint // finish stores those that have changed
}

// open reads the state of a key, and halts the endpoints that are older than a restore.
func (t *turn) open(s *msg.Snapshot, restored msg.Time) (err error) {
	t.fields = s.Fields
	if t.fields == nil {
		return codec.Decode("root", s.Root.Body, &t.root)
	}
	t.fields.Entries(fieldEndpoints, func(name string, stored []byte) bool {
		e := &endpoint{name: name, stored: stored}
		t.endpoints, err = append(t.endpoints, e), codec.Decode("endpoint", stored, e)
		if e.Since < restored {
			e.Halted = cmp.Or(e.Halted, answer.EndpointRestored)
		}
		return err == nil
	})
	return cmp.Or(err, codec.Decode("root", s.Root.Body, &t.root))
}

func (t *turn) change(kind msg.ChangeKind, field, key string, value []byte) {
	t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: kind, Field: field, Key: key, Value: value})
}

func entryKey(number uint64) string { return fmt.Sprintf("%016x", number) }

// entry returns a kept entry.
func (t *turn) entry(number uint64) (*row, error) {
	if t.added != nil && number == t.root.Last.Number {
		return t.added, nil
	}
	if t.before != nil && number == t.root.Last.Number-1 {
		return t.before, nil
	}
	encoded, found := t.fields.Entry(fieldEntries, entryKey(number))
	if !found {
		return nil, fmt.Errorf("entry %d is missing", number)
	}
	r := new(row)
	return r, codec.Decode("row", encoded, r)
}

func (t *turn) handleAppend() error {
	t.add(t.Message.Payload.Body)
	t.outcome.Output.Body = []byte(`{"id":"` + t.root.Last.String() + `"}`)
	return t.finish()
}

// add appends an entry. A turn has two at most.
func (t *turn) add(value []byte) {
	t.count(Appended, 1)
	r := &t.root
	t.before = t.added
	t.added = &row{Tag: program.NewID(t.ctx)[:tagDigits], Stored: t.Now, Value: value}
	r.Last = Position{r.Last.Number + 1, t.added.Tag}
	r.Bytes += uint64(len(t.added.Value))
	t.change(msg.ChangePut, fieldEntries, entryKey(r.Last.Number), codec.Append(nil, t.added))
}

func (t *turn) handleDelete() error {
	t.outcome.Delete, t.outcome.Exempt = t.State.Exists, true
	for _, e := range t.endpoints {
		t.program.batches.stop(place{t.Message.Target, e.name})
	}
	return nil
}

func (t *turn) handleTrim() error {
	if !t.State.Exists {
		return nil
	}
	t.root.Expiry, t.outcome.Exempt = 0, true
	return t.finish()
}

// finish trims, begins attempts, and writes the state into the outcome.
func (t *turn) finish() error {
	err := t.trim()
	if t.Message.Handler == handlerTrim {
		err = cmp.Or(err, t.forgetEndedParts())
	}
	for _, e := range t.endpoints {
		err = cmp.Or(err, t.advance(e))
	}
	t.storeEndpoints()
	if t.isSpent() && t.retire() {
		t.outcome.Changes = nil
		t.outcome.Delete = true
		return err
	}
	t.outcome.Root = &msg.Payload{ContentType: t.rootType(), Body: codec.Append(nil, &t.root)}
	return err
}

// entriesToKeep returns Feed.Keep, or more while an endpoint needs them. A halted one counts too: a single wrong
// response must not cost it its backlog.
func (t *turn) entriesToKeep() uint64 {
	keep := t.feed.Keep
	for _, e := range t.endpoints {
		keep = max(keep, min(t.root.Last.Number-e.Done, KeepMax))
	}
	return keep
}

// trim deletes the entries that are too many or too old, and sets the reminder for the next ones.
func (t *turn) trim() error {
	r, keep := &t.root, t.entriesToKeep()
	for trimmed := 0; r.Trimmed.Number < r.Last.Number; trimmed++ {
		tooMuch := r.Last.Number-r.Trimmed.Number > keep || r.Bytes > bytesKept
		// The reminder for the oldest entry is still ahead, and was set by the present options.
		if !tooMuch && r.Expiry > t.Now && r.For == t.feed.For {
			return nil
		}
		if trimmed == trimEntriesMax {
			// The work of one turn is bounded. The next turn continues at once.
			t.trimAt(t.Now)
			return nil
		}

		oldest, err := t.entry(r.Trimmed.Number + 1)
		if err != nil {
			return err
		}
		if due := t.Gaps.After(oldest.Stored, t.feed.For); !tooMuch && due > t.Now {
			// The reminder comes a little late, so that expired entries gather, and not each needs a record.
			t.trimAt(due.Add(t.feed.For / trimsMax))
			return nil
		}

		r.Trimmed = Position{r.Trimmed.Number + 1, oldest.Tag}
		r.Bytes -= uint64(len(oldest.Value))
		t.change(msg.ChangeRemove, fieldEntries, entryKey(r.Trimmed.Number), nil)
	}
	return nil
}

func (t *turn) trimAt(due msg.Time) {
	t.root.Expiry, t.root.For = due, t.feed.For
	t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: handlerTrim, Handler: handlerTrim, Due: due})
}

// locate returns the position for a Query.After. For one that is not good, it returns that of the last trimmed entry.
// A malformed id becomes the error of the outcome.
func (t *turn) locate(after string) (p Position, good bool, err error) {
	r := &t.root
	switch after {
	case "":
		return r.Trimmed, true, nil
	case End:
		return r.Last, true, nil
	}

	p, t.outcome.Err = ParsePosition(after)
	if p.Number <= r.Trimmed.Number || p.Number > r.Last.Number {
		return r.Trimmed, p == r.Trimmed, nil
	}

	// After a deletion or a restore, the number may name another entry. The random tag tells them apart.
	kept, err := t.entry(p.Number)
	if err != nil || (kept.Tag != p.Tag && !invariant.Mutated(invariant.IgnoreTag)) {
		return r.Trimmed, false, err
	}
	return p, true, nil
}

// hideOverdue treats entries as trimmed that are beyond lowered options, that only endpoints need, or that a lost
// reminder has left. The turn must not store the root.
func (t *turn) hideOverdue() (err error) {
	r := &t.root
	first, kept := r.Trimmed.Number+1, r.Last.Number-r.Trimmed.Number
	if kept <= t.feed.Keep && r.Expiry > t.Now && r.For == t.feed.For {
		return nil
	}

	// The search is used for its effect: the last overdue entry that it tries is the newest, and stays in Trimmed.
	sort.Search(int(kept), func(i int) bool {
		number := first + uint64(i)
		e, failure := t.entry(number)
		err = cmp.Or(err, failure)
		if err != nil || (r.Last.Number-number < t.feed.Keep && t.Gaps.After(e.Stored, t.feed.For) > t.Now) {
			return true
		}
		r.Trimmed = Position{number, e.Tag}
		return false
	})
	return err
}

func (t *turn) handleRead(q *Query) error {
	if err := t.hideOverdue(); err != nil {
		return err
	}
	limit := min(cmp.Or(q.Limit, PageEntriesMax), PageEntriesMax)
	if q.Before != "" {
		return t.readBackwards(q.Before, limit)
	}
	p, good, err := t.locate(q.After)
	if err != nil || t.outcome.Err != nil {
		return err
	}
	entries, err := t.entriesAfter(p.Number, limit)
	if err != nil {
		return err
	}
	page := Page{Entries: entries, After: p.String(), Next: p.String(), Reset: !good}
	if t.State.Exists { // for a watcher, a deleted key has version 0
		page.Version = t.State.Version
	}
	if len(entries) > 0 {
		page.Next = entries[len(entries)-1].ID
	}
	page.More = p.Number+uint64(len(entries)) < t.root.Last.Number
	t.outcome.Output.Body, err = answer.Encode(page)
	return err
}

// readBackwards answers with the kept entries before an id, or before the end, up to a limit and pageBytesMax.
func (t *turn) readBackwards(before string, limit int) (err error) {
	number := t.root.Last.Number
	if before != End {
		var p Position
		if p, t.outcome.Err = ParsePosition(before); t.outcome.Err != nil {
			return nil //nolint:nilerr // the caller gets the outcome; an error would be a fault of the turn
		}
		number = min(number, max(p.Number, 1)-1)
	}

	page := Page{Entries: []Entry{}, After: before, Next: before, Backward: true}
	for bytes := 0; number > t.root.Trimmed.Number && len(page.Entries) < limit; number-- {
		e, err := t.entry(number)
		if err != nil {
			return err
		}
		if bytes += len(e.Value); bytes > pageBytesMax {
			break
		}
		page.Next = Position{number, e.Tag}.String()
		page.Entries = append(page.Entries, Entry{page.Next, e.Value})
	}
	page.More = number > t.root.Trimmed.Number
	t.outcome.Output.Body, err = answer.Encode(page)
	return err
}

// entriesAfter returns the kept entries after a number, up to a limit and pageBytesMax.
func (t *turn) entriesAfter(number uint64, limit int) ([]Entry, error) {
	entries := []Entry{}
	for bytes := 0; number < t.root.Last.Number && len(entries) < limit; number++ {
		next, err := t.entry(number + 1)
		if err != nil {
			return nil, err
		}
		bytes += len(next.Value)
		if bytes > pageBytesMax {
			break
		}
		entries = append(entries, Entry{Position{number + 1, next.Tag}.String(), next.Value})
	}
	return entries, nil
}
