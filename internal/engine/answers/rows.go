package answers

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Key names the row of an entry: a sort of id, and the id.
type Key [17]byte

// The sorts of keys. They are stored.
const (
	ofSession     = 's'
	ofIdempotency = 'k'
	ofInvocation  = 'i'
)

func keyOf(sort byte, id [16]byte) (k Key) {
	k[0] = sort
	copy(k[1:], id[:])
	return k
}

// KeyOf returns the key of an identity.
func KeyOf(id Identity) Key {
	if id.Number == 0 {
		return keyOf(ofIdempotency, id.ID)
	}
	return keyOf(ofSession, id.ID)
}

// InvocationKey returns the key of an invocation.
func InvocationKey(id msg.InvocationID) Key { return keyOf(ofInvocation, id) }

// keys yields the keys under which an entry is found.
func (a *Entry) keys(yield func(Key) bool) {
	if !a.Session.IsZero() && !yield(keyOf(ofSession, a.Session)) {
		return
	}
	if !a.Idempotency.IsZero() && !yield(keyOf(ofIdempotency, a.Idempotency)) {
		return
	}
	if a.Submitted || a.Pending() {
		yield(InvocationKey(a.Invocation))
	}
}

// Rows makes a table a cache of rows.
//
// Invariants:
//
//  1. An entry has the same row under each of its keys. It is in memory under all of them, or under none.
//  2. A changed entry stays in memory, and a deleted key in gone, until its batch is written.
//  3. An ended entry is absent if its index is not above pruned, although its rows may stay until a sweep.
type Rows struct {
	read  func(Key) (row []byte, found bool)
	fail  func(error) // does not return
	whole bool        // memory has all entries

	batch    uint64 // number of the next one
	changed  []*Entry
	deleted  []Key // for the next batch
	deleting []Key // in the batch that is being written
	gone     map[Key]uint64
	absent   [2]map[Key]struct{} // keys that were read lately and had no entry; the second is older

	// Stored in the head of the partition.
	pruned  msg.Index
	pending int
	expired int // entries whose rows the next sweep deletes
	periods []period
}

// period counts the ended entries of a span of time, which are pruned together.
type period struct {
	first, last msg.Time
	index       msg.Index // of the last entry
	count       int
}

const (
	// periodsMax is the number of periods in the retention. An answer stays longer by at most one of them.
	periodsMax = 32
	// absentMax is half of the absent keys that a table knows, so that the outcome of a request need not
	// read its key again. Few requests of a partition are in progress.
	absentMax = 256
)

// UseRows makes the table a cache. All entries that it has count as changed. Whole says that there are no rows.
func (t *Table) UseRows(whole bool, read func(Key) ([]byte, bool), fail func(error)) {
	t.rows = &Rows{read: read, fail: fail, whole: whole, batch: 1, gone: map[Key]uint64{}}
	for _, list := range []*List{&t.Ended, &t.Pending} {
		for a := list.Front(); a != nil; a = list.After(a) {
			t.added(a)
		}
	}
}

// IsWhole reports whether all entries are in memory.
func (t *Table) IsWhole() bool { return t.rows == nil || t.rows.whole }

// Len returns the number of all entries.
func (t *Table) Len() int {
	if t.rows == nil {
		return t.Ended.Len + t.Pending.Len
	}
	count := t.rows.pending
	for _, p := range t.rows.periods {
		count += p.count
	}
	return count
}

// PendingLen returns the number of all pending entries.
func (t *Table) PendingLen() int {
	if t.rows == nil {
		return t.Pending.Len
	}
	return t.rows.pending
}

// Oldest returns about the time of the oldest ended entry, or 0.
func (t *Table) Oldest() msg.Time {
	switch oldest := t.Ended.Front(); {
	case t.rows == nil && oldest != nil:
		return oldest.Time
	case t.rows != nil && len(t.rows.periods) > 0:
		return t.rows.periods[0].first
	}
	return 0
}

// Lacks reports whether the lookup of a key would read its row.
func (t *Table) Lacks(k Key) bool {
	if t.IsWhole() || t.inMemory(k) != nil {
		return false
	}
	_, gone := t.rows.gone[k]
	_, newer := t.rows.absent[0][k]
	_, older := t.rows.absent[1][k]
	return (!gone || invariant.Mutated(invariant.ReviveAnswers)) && !newer && !older
}

func (t *Table) inMemory(k Key) *Entry {
	switch id := [16]byte(k[1:]); k[0] {
	case ofSession:
		return t.BySession[id]
	case ofIdempotency:
		return t.ByIdempotency[id]
	default:
		return t.ByInvocation[id]
	}
}

// Lookup returns the entry of a key, or nil. It reads the row if memory lacks it.
func (t *Table) Lookup(k Key) *Entry {
	a, r := t.inMemory(k), t.rows
	switch {
	case r == nil:
	case a != nil && r.isPruned(a):
		t.unlink(a)
		return nil
	case a == nil && t.Lacks(k):
		if row, found := r.read(k); found {
			a = t.install(row)
		}
		if a == nil {
			r.noteAbsent(k)
		}
	}
	return a
}

func (r *Rows) isPruned(a *Entry) bool { return a.Index <= r.pruned && !a.Pending() }

func (r *Rows) noteAbsent(k Key) {
	if len(r.absent[0]) == absentMax || r.absent[0] == nil {
		r.absent = [2]map[Key]struct{}{{}, r.absent[0]}
	}
	r.absent[0][k] = struct{}{}
}

// install puts the entry of a row into memory, unless it is pruned.
func (t *Table) install(row []byte) *Entry {
	a, err := DecodeRow(row)
	if err != nil {
		t.rows.fail(err)
	}
	if t.rows.isPruned(a) {
		return nil
	}
	a.stored = true
	t.link(a)
	return a
}

// DecodeRow returns the entry of a row.
func DecodeRow(row []byte) (*Entry, error) {
	d := msg.NewDecoder("answer", row)
	a := decodeEntry(&d)
	if d.Err() != nil {
		return nil, fmt.Errorf("row of an answer: %w", d.Err())
	}
	return &a, nil
}

// IsLiveUnder reports whether the entry of a row counts, and whether a key is its first one. So a scan of all
// rows finds each entry that is not in memory once.
func (t *Table) IsLiveUnder(a *Entry, k Key) bool {
	_, gone := t.rows.gone[k]
	for first := range a.keys {
		return first == k && !gone && t.inMemory(k) == nil && !t.rows.isPruned(a)
	}
	return false
}

// IsPruned reports whether an entry in memory no longer counts.
func (t *Table) IsPruned(a *Entry) bool { return t.rows != nil && t.rows.isPruned(a) }

// added counts a new entry.
func (t *Table) added(a *Entry) {
	r := t.rows
	r.touch(a)
	if a.Pending() {
		r.pending++
		return
	}

	if n := len(r.periods); n == 0 || (r.periods[n-1].index < a.Index && a.Time-r.periods[n-1].first >= msg.Time(t.limits.Retention/periodsMax)) {
		r.periods = append(r.periods, period{first: a.Time})
	}
	last := &r.periods[len(r.periods)-1]
	last.last = max(last.last, a.Time)
	last.index = a.Index
	last.count++
}

// touch notes that an entry has changed.
func (r *Rows) touch(a *Entry) {
	if a.batch != r.batch {
		a.batch = r.batch
		r.changed = append(r.changed, a)
	}
}

// uncount subtracts an entry that is deleted or replaced.
func (r *Rows) uncount(a *Entry) {
	if a.Pending() {
		r.pending--
		return
	}
	n := len(r.periods)
	for n > 0 && r.periods[n-1].index >= a.Index { // most replaced entries are of the last period
		n--
	}
	if n < len(r.periods) && !r.isPruned(a) {
		r.periods[n].count--
	}
}

// removed notes that an entry is deleted.
func (r *Rows) removed(a *Entry) {
	r.uncount(a)
	if !a.stored {
		return
	}
	for k := range a.keys {
		r.delete(k)
	}
}

func (r *Rows) delete(k Key) {
	r.gone[k] = r.batch
	r.deleted = append(r.deleted, k)
}

// prunable returns the index of the last period that is older than a retention, or 0.
func (r *Rows) prunable(now msg.Time, retention time.Duration, gaps msg.Gaps) (upTo msg.Index) {
	for _, p := range r.periods {
		if now <= gaps.After(p.last, retention) {
			break
		}
		upTo = p.index
	}
	return upTo
}

// prune returns the time of the newest entry that it removes or a later one, or 0.
func (r *Rows) prune(upTo msg.Index) (newest msg.Time) {
	reached := r.pruned
	for r.pruned = max(r.pruned, upTo); len(r.periods) > 0 && r.periods[0].index <= upTo; r.periods = r.periods[1:] {
		r.expired += r.periods[0].count
		newest = max(newest, r.periods[0].last)
		reached = max(reached, r.periods[0].index)
	}

	// A replay under a longer retention has longer periods than the writer of the record, so upTo may lie within one.
	// A time that is too late only puts a repeat in doubt, whereas an early one would let it take effect again.
	if reached < upTo && len(r.periods) > 0 {
		newest = max(newest, r.periods[0].last)
	}
	return newest
}

// Changed returns the number of changes that no batch has.
func (t *Table) Changed() int { return len(t.rows.changed) + len(t.rows.deleted) }

// SaveRows calls set with the changed rows, which belong to the next batch. A nil value deletes a row.
func (t *Table) SaveRows(set func(k Key, value []byte)) {
	r := t.rows
	for _, k := range r.deleted {
		if t.inMemory(k) == nil {
			set(k, nil)
		}
	}

	for _, a := range r.changed {
		if a.next == nil { // it is deleted or pruned
			continue
		}
		row := appendEntry(make([]byte, 0, 96+len(a.Target.Key)+len(a.Payload.Body)), a)
		for k := range a.keys {
			set(k, row)
		}
		a.stored = true
	}

	clear(r.changed)
	r.changed = r.changed[:0]
	r.deleting = r.deleted
	r.deleted = nil
	r.batch++
}

// Written notes that the batch of the last SaveRows is written.
func (t *Table) Written() {
	r := t.rows
	for _, k := range r.deleting {
		if r.gone[k] < r.batch {
			delete(r.gone, k)
		}
	}
	r.deleting = nil
}

// Evict takes the oldest entry of the larger list out of memory, if its batch is among those that are
// written. Otherwise it reports whether that entry waits for the next batch.
func (t *Table) Evict(written uint64) (evicted, changed bool) {
	a := t.Ended.Front()
	if t.Pending.Bytes > t.Ended.Bytes {
		a = t.Pending.Front()
	}
	if a == nil || a.batch > written {
		return false, a != nil && a.batch == t.rows.batch
	}
	t.rows.whole = false
	for k := range a.keys {
		delete(t.rows.absent[0], k)
		delete(t.rows.absent[1], k)
	}
	t.unlink(a)
	return true, false
}

// BeginSweep reports whether enough entries have expired to pay for a pass over all rows.
func (t *Table) BeginSweep() bool {
	if r := t.rows; r.expired > 0 && r.expired >= t.Len()/4 {
		r.expired = 0
		return true
	}
	return false
}

// Sweeper returns a function that reports whether a row is expired. Any goroutine may call it.
func (t *Table) Sweeper() func(row []byte) bool {
	r := Rows{pruned: t.rows.pruned}
	return func(row []byte) bool {
		a, err := DecodeRow(row)
		return err == nil && r.isPruned(a)
	}
}

// SaveHead appends the counters of the rows as a field of a message.
func (t *Table) SaveHead(b []byte, number msg.FieldNumber) []byte {
	r := t.rows
	numbers := []int64{int64(r.pruned), int64(r.pending), int64(r.expired)}
	for _, p := range r.periods {
		numbers = append(numbers, int64(p.first), int64(p.last-p.first), int64(p.index), int64(p.count))
	}
	return msg.AppendPackedField(b, number, numbers)
}

// LoadHead reads the field that SaveHead has written.
func (t *Table) LoadHead(d *msg.Decoder) {
	r, numbers := t.rows, msg.DecodePacked(d, []int64(nil))
	if len(numbers)%4 != 3 {
		d.Fail(fmt.Errorf("the answers have %d counters", len(numbers)))
		return
	}

	r.pruned = msg.Index(numbers[0])
	r.pending = int(numbers[1])
	r.expired = int(numbers[2])
	for n := range slices.Chunk(numbers[3:], 4) {
		r.periods = append(r.periods, period{msg.Time(n[0]), msg.Time(n[0] + n[1]), msg.Index(n[2]), int(n[3])})
	}
}
