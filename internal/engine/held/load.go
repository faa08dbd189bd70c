package held

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

// Load is work for a goroutine that may wait for storage. It calls Run, and then the loop calls Queue.Loaded.
type Load struct {
	source rows.Reader
	key    string
	read   rows.Read

	value rows.Value
	found bool
	err   error

	done    bool
	users   int        // held commands, and a wake-up
	waiting []*Command // until it is done
}

// NewLoad returns a load that no other command shares.
func NewLoad(source rows.Reader, key string, read rows.Read) *Load {
	return &Load{source: source, key: key, read: read}
}

// Run reads the rows.
func (l *Load) Run() { l.value, l.found, l.err = l.read(l.source, l.key) }

// RunCounted is Run with a rows.Counted.
func (l *Load) RunCounted(note func(bytes int)) {
	l.value, l.found, l.err = l.read(rows.Counted{Reader: l.source, Note: note}, l.key)
}

// Fail ends a load with an error, in place of Run.
func (l *Load) Fail(err error) { l.err = err }

// Key returns the key that the load reads.
func (l *Load) Key() string { return l.key }

// IsDone reports whether Queue.Loaded was called.
func (l *Load) IsDone() bool { return l.done }

// Err returns the error of a load that is done, or nil.
func (l *Load) Err() error { return l.err }

// Fetch returns the load of a row for one more command. The caller begins the load if it is new.
func (q *Queue) Fetch(source rows.Reader, key string, read rows.Read) (l *Load, isNew bool) {
	if q.fetched == nil {
		q.fetched = map[string]*Load{}
	}
	l = q.fetched[key]
	if l == nil {
		l, isNew = NewLoad(source, key, read), true
		q.fetched[key] = l
	}
	l.users++
	return l, isNew
}

// Loaded notes that a load has run.
func (q *Queue) Loaded(l *Load) {
	l.done = true
	if invariant.Mutated(invariant.MissAsAbsent) {
		l.err = nil
	}
	if l.err != nil {
		q.forget(l)
	}
	for _, h := range l.waiting {
		q.endWait(h)
	}
	l.waiting = nil
}

// Fetched returns a row. Known is false unless a load has read it.
func (q *Queue) Fetched(key string) (value rows.Value, found, known bool) {
	if l := q.fetched[key]; l != nil && l.done {
		return l.value, l.found, true
	}
	return rows.Value{}, false, false
}

// Release removes the loads that only this command has needed.
func (q *Queue) Release(h *Command) {
	for _, l := range h.Loads {
		q.release(l)
	}
}

// Take ends one use of a fetched load that is done, and returns its row.
func (q *Queue) Take(l *Load) (value rows.Value, found bool) {
	defer q.release(l)
	return l.value, l.found
}

func (q *Queue) release(l *Load) {
	l.users--
	if l.users != 0 {
		return
	}
	q.forget(l)
	if l.done { // the loop and its mailbox keep their last inputs, and so would keep a large run that is evicted
		l.value = rows.Value{}
	}
}

func (q *Queue) forget(l *Load) {
	if q.fetched[l.key] == l {
		delete(q.fetched, l.key)
	}
}

// ForgetLoads removes the loads whose rows a batch changes.
func (q *Queue) ForgetLoads(changes []rows.Change) {
	for n := 0; n < len(changes) && len(q.fetched) > 0 && !invariant.Mutated(invariant.KeepStaleLoad); n++ {
		delete(q.fetched, changes[n].Key)
		if changes[n].Before != "" {
			clear(q.fetched)
		}
	}
}
