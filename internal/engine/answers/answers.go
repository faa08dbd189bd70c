package answers

import (
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Entry is one remembered answer.
type Entry struct {
	msg.Answer
	Index msg.Index // of the record that put it
	Time  msg.Time
	Bytes int

	previous, next *Entry
	batch          uint64 // that has its last change; see Rows
	stored         bool   // a batch has its rows
}

// Pending reports whether the request has no result yet.
func (a *Entry) Pending() bool { return a.Status == msg.StatusPending }

// Table holds the remembered answers of a partition, and the waiters for its replies.
type Table struct {
	// Durable: the fold of the records. Ended entries are in the order of their records,
	// oldest first; pending ones have a list of their own, because they are never pruned.
	BySession     map[msg.SessionID]*Entry
	ByIdempotency map[msg.Fingerprint]*Entry
	ByInvocation  map[msg.InvocationID]*Entry
	Ended         List
	Pending       List
	Dropped       msg.Time // of the newest entry that was pruned; 0 means none

	callers
	recent *Entry // nil, or the last one that was found in BySession: a request looks for its session three times
	rows   *Rows  // nil: all entries are in memory
	limits *limits.Limits
}

// New returns an empty table.
func New(l *limits.Limits) *Table {
	t := &Table{
		BySession:     map[msg.SessionID]*Entry{},
		ByIdempotency: map[msg.Fingerprint]*Entry{},
		ByInvocation:  map[msg.InvocationID]*Entry{},
		callers:       newCallers(),
		limits:        l,
	}
	t.Ended.init()
	t.Pending.init()
	return t
}

// Bytes returns the size of the entries in memory.
func (t *Table) Bytes() int { return t.Ended.Bytes + t.Pending.Bytes }

// Find returns the entry of an identity, or nil.
func (t *Table) Find(id Identity) *Entry {
	if id.Number == 0 {
		return t.Lookup(KeyOf(id))
	}
	return t.findSession(id.ID)
}

// findSession returns the entry of a session, or nil.
func (t *Table) findSession(id msg.SessionID) *Entry {
	a := t.recent
	if a == nil || a.Session != id {
		a = t.BySession[id]
	}
	if a == nil || t.IsPruned(a) {
		a = t.Lookup(keyOf(ofSession, id))
	}
	t.recent = a
	return a
}

// Invocation returns the entry of a submitted or pending invocation, or nil.
func (t *Table) Invocation(id msg.InvocationID) *Entry { return t.Lookup(InvocationKey(id)) }

// superseded reports whether the session has already sent a newer request, so that
// its client no longer waits for this one.
func (t *Table) superseded(id *Identity) bool {
	if id.Number == 0 {
		return false
	}
	known := t.findSession(id.ID)
	return known != nil && known.SessionNumber > id.Number
}

// Put stores an entry in place of those that it supersedes. The result depends only
// on them, so a replay may put an entry again onto a later checkpoint.
func (t *Table) Put(a msg.Answer, index msg.Index, at msg.Time) { t.put(&a, index, at) }

// Fold applies the answers that a record puts and prunes.
func (t *Table) Fold(r *msg.Record) {
	for n := range r.Answers {
		t.put(&r.Answers[n], r.Index, r.Time)
	}
	if r.Pruned > 0 {
		t.Prune(r.Pruned)
	}
}

func (t *Table) put(a *msg.Answer, index msg.Index, at msg.Time) {
	entry := t.displace(a)
	entry.Answer = *a
	entry.Index, entry.Time, entry.Bytes = index, at, answerBytes(a)
	if t.link(entry); t.rows == nil {
		return
	}
	t.added(entry)
	for range 2 { // more than were put, so that pruned entries leave
		if oldest := t.Ended.Front(); oldest != nil && t.rows.isPruned(oldest) {
			t.unlink(oldest)
		}
	}
}

// link adds an entry to its maps and its list.
func (t *Table) link(entry *Entry) {
	a := &entry.Answer
	if !a.Session.IsZero() && entry != t.recent {
		t.BySession[a.Session], t.recent = entry, entry
	}
	if !a.Idempotency.IsZero() {
		t.ByIdempotency[a.Idempotency] = entry
	}
	if a.Submitted || entry.Pending() {
		t.ByInvocation[a.Invocation] = entry
	}
	t.ListOf(entry).push(entry)
}

// displace removes the entries that a new one supersedes, and returns memory for it.
// In the usual case, the next answer of a session, it reuses the last entry.
func (t *Table) displace(a *msg.Answer) *Entry {
	if !a.Session.IsZero() {
		t.findSession(a.Session)
	} else if t.rows != nil {
		t.Lookup(KeyOfDisplaced(a))
	}
	if len(t.ByInvocation) > 0 {
		if old := t.ByInvocation[a.Invocation]; old != nil {
			t.Remove(old)
		}
	}
	if !a.Idempotency.IsZero() {
		if old := t.ByIdempotency[a.Idempotency]; old != nil {
			t.Remove(old)
		}
	}
	if a.Session.IsZero() {
		return new(Entry)
	}
	old := t.recent // of findSession; nil if it was removed since
	switch {
	case old == nil:
	case old.Submitted || old.Pending():
		t.endSession(old)
	default:
		if t.Ended.remove(old); t.rows != nil {
			t.rows.uncount(old)
		}
		return old
	}
	return new(Entry)
}

// KeyOfDisplaced returns the key of the entry that an answer may supersede. An entry with the same
// invocation has the same identity, so one key is enough.
func KeyOfDisplaced(a *msg.Answer) Key {
	switch {
	case !a.Session.IsZero():
		return keyOf(ofSession, a.Session)
	case !a.Idempotency.IsZero():
		return keyOf(ofIdempotency, a.Idempotency)
	}
	return InvocationKey(a.Invocation)
}

// endSession removes an entry that its session has superseded. A submitted one stays,
// because clients may ask for it by its invocation.
func (t *Table) endSession(a *Entry) {
	if !a.Submitted {
		t.Remove(a)
		return
	}
	t.unlinkSession(a)
	if t.rows != nil {
		if t.rows.touch(a); a.stored { // the next answer may be deleted before it is saved
			t.rows.delete(keyOf(ofSession, a.Session))
		}
	}
	a.Session, a.SessionNumber = msg.SessionID{}, 0
}

// ListOf returns the list that holds an entry.
func (t *Table) ListOf(a *Entry) *List {
	if a.Pending() {
		return &t.Pending
	}
	return &t.Ended
}

// Remove deletes an entry.
func (t *Table) Remove(a *Entry) {
	if t.rows != nil {
		t.rows.removed(a)
	}
	t.unlink(a)
}

// unlink takes an entry out of memory.
func (t *Table) unlink(a *Entry) {
	t.ListOf(a).remove(a)
	if t.BySession[a.Session] == a {
		t.unlinkSession(a)
	}
	if t.ByIdempotency[a.Idempotency] == a {
		delete(t.ByIdempotency, a.Idempotency)
	}
	if t.ByInvocation[a.Invocation] == a {
		delete(t.ByInvocation, a.Invocation)
	}
}

func (t *Table) unlinkSession(a *Entry) {
	delete(t.BySession, a.Session)
	if t.recent == a {
		t.recent = nil
	}
}

// Prune removes the ended entries that were put at or before the index.
func (t *Table) Prune(upTo msg.Index) {
	if t.rows != nil {
		t.Dropped = max(t.Dropped, t.rows.prune(upTo))
		return
	}
	for a := t.Ended.Front(); a != nil && a.Index <= upTo; a = t.Ended.Front() {
		t.Dropped = max(t.Dropped, a.Time)
		t.Remove(a)
	}
}

// pruneBatch bounds the entries that one record prunes. It exceeds the number that a
// record adds, so that the table shrinks, and is too small to slow a step down.
const pruneBatch = 8

// Prunable returns the index up to which entries may be pruned now, or 0.
func (t *Table) Prunable(now msg.Time, gaps msg.Gaps) (upTo msg.Index) {
	if t.rows != nil {
		return t.rows.prunable(now, t.limits.Retention, gaps)
	}
	a := t.Ended.Front()
	for range pruneBatch {
		if a == nil || now <= gaps.After(a.Time, t.limits.Retention) {
			break
		}
		upTo = a.Index
		a = t.Ended.After(a)
	}
	return upTo
}

// RefuseWork returns an error if there is no room for the answer to another request. A
// request without identity needs none.
func (t *Table) RefuseWork(id Identity) *msg.Error {
	if id.IsZero() || t.PendingLen() < t.limits.SubmissionsMax {
		return nil
	}
	return msg.Errorf(msg.CodeResourceExhausted,
		"%d invocations have not ended: try again later", t.PendingLen())
}

// RefuseSubmission returns an error if there is no room for another submission.
func (t *Table) RefuseSubmission() *msg.Error {
	if t.PendingLen() < t.limits.SubmissionsMax {
		return nil
	}
	return msg.Errorf(msg.CodeResourceExhausted,
		"%d submitted invocations have not ended: try again later", t.PendingLen())
}

// Remember adds to a record the answer to a request that may be repeated. It ignores a
// request without identity, and one whose session has sent a newer request since.
func (t *Table) Remember(r *msg.Record, a msg.Answer, id Identity) { t.remember(r, &a, &id) }

// RememberFlight is Remember for the request of a flight. It sets the Body of the answer.
func (t *Table) RememberFlight(r *msg.Record, a *msg.Answer, f *Flight) {
	a.Body, a.Verbatim = f.Body, f.Verbatim
	t.remember(r, a, &f.Identity)
}

func (t *Table) remember(r *msg.Record, a *msg.Answer, id *Identity) {
	if !id.IsZero() && !t.superseded(id) {
		added := fifo.Extend(&r.Answers)
		*added = *a
		identify(added, *id)
	}
}

// Complete adds to a record the result of a pending invocation, under the identity of
// its request. It does nothing if the invocation is not pending.
func (t *Table) Complete(r *msg.Record, a msg.Answer) {
	known := t.Invocation(a.Invocation)
	if known == nil || !known.Pending() {
		return
	}
	a.Session, a.SessionNumber = known.Session, known.SessionNumber
	a.Idempotency, a.Body, a.Submitted, a.Target = known.Idempotency, known.Body, known.Submitted, known.Target
	a.Verbatim = known.Verbatim
	trimTarget(&a)
	r.Answers = append(r.Answers, a)
}

// IsPending reports whether an invocation is remembered and has no result yet.
func (t *Table) IsPending(id msg.InvocationID) bool {
	known := t.Invocation(id)
	return known != nil && known.Pending()
}

// Check stops the process if an invariant is broken. Index is the newest record.
func (t *Table) Check(index msg.Index) {
	for _, list := range []*List{&t.Ended, &t.Pending} {
		count, bytes, last := 0, 0, msg.Index(0)
		for a := list.Front(); a != nil; a = list.After(a) {
			count, bytes = count+1, bytes+a.Bytes
			invariant.Check((a.Index >= last || t.rows != nil) && a.Index <= index, "the answer of record %d is after that of %d", a.Index, last)
			invariant.Check(t.ListOf(a) == list, "the answer to %s is in the wrong list", a.Invocation)
			found := t.BySession[a.Session] == a || t.ByIdempotency[a.Idempotency] == a || t.ByInvocation[a.Invocation] == a
			invariant.Check(found, "the answer to %s is in no map", a.Invocation)
			last = a.Index
		}
		invariant.Check(count == list.Len && bytes == list.Bytes, "a list of %d answers with %d bytes counts %d with %d", count, bytes, list.Len, list.Bytes)
	}
	invariant.Check(t.recent == nil || t.BySession[t.recent.Session] == t.recent, "the recent answer is not that of its session")
	known := t.Ended.Len + t.Pending.Len
	invariant.Check(len(t.BySession) <= known && len(t.ByIdempotency) <= known && len(t.ByInvocation) <= known,
		"%d answers are in maps of %d, %d and %d", known, len(t.BySession), len(t.ByIdempotency), len(t.ByInvocation))
}

func answerBytes(a *msg.Answer) int {
	const fixed = 400 // the entry and its places in the maps
	return fixed + len(a.Target.Key) + len(a.Payload.Body) + a.Err.Size()
}
