package workflow

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the locks of a child that works under those of its parent. It locks the keys that it borrows, and
// the engine keeps the borrowers of a key apart. See docs/adr/0121.
//
// Invariants, for runs with a seed:
//
//  1. The code of the child runs only while it holds its keys.
//  2. Before its first effect, the child gives the keys back while it waits for a signal or a promise: a
//     sibling may need them to send that.

// borrowedSuffix ends the name of a step that locks borrowed keys.
const borrowedSuffix = " of the parent"

// borrowing is the part of holding for a child that has locked the keys of its parent.
type borrowing struct {
	borrowed []msg.LockKey // nil: the run has its own locks, or has begun in an earlier format
	unused   bool          // no step has had an effect yet
}

func isBorrowing(step *msg.Step) bool {
	return step != nil && step.Kind == msg.StepLock && strings.HasSuffix(step.Name, borrowedSuffix)
}

// borrow waits until the run may use keys of its parent: those in takes alone or for reading, and those in
// needs together with others that need them.
func (x *Context) borrow(takes, needs []msg.LockKey) *msg.Error {
	r := x.live()
	var keys []msg.LockKey
	if r.ids.HasSeed() || isBorrowing(r.cursor.Peek()) {
		keys = slices.Clone(takes)
		for _, k := range needs {
			keys = append(keys, msg.LockKey{Ref: k.Ref, Shared: true, Updates: true})
		}
		if err := x.lock(keys, borrowedSuffix); err != nil {
			return err
		}
	}
	x.setHeldKeys(slices.Concat(takes, needs))
	r.held.required = len(needs) > 0
	r.held.borrowing = borrowing{borrowed: keys, unused: keys != nil}
	return nil
}

// noteUse notes a step of the run.
func (b *borrowing) noteUse(kind msg.StepKind) {
	if kind != msg.StepTimer && kind != msg.StepPromise && kind != msg.StepLock && kind != msg.StepCancel {
		b.unused = false
	}
}

// givesWay reports whether the run gives its keys back for a wait. It keeps them for another strand.
func (r *run) givesWay(on []*Future) bool {
	isInput := func(f *Future) bool { return f.signal != nil || f.kind == msg.StepPromise }
	isOther := func(c *coroutine) bool { return c != r.strands.current && !c.done }
	return r.held != nil && r.held.unused && slices.ContainsFunc(on, isInput) && !slices.ContainsFunc(r.strands.coroutines, isOther)
}

// withoutKeys gives the borrowed keys back, waits, and locks them again. It does so after a cancellation, too,
// because compensations and messages need them. After a deadlock the run has lost them.
func (r *run) withoutKeys(wait func() *msg.Error) *msg.Error {
	r.writer.Lock(msg.LockKeys{Release: true})
	cancelled := wait()

	// The wait for the lock uses the room in which the caller still has its future.
	c := r.strands.current
	defer func(awaited *Future) { c.wait[0] = awaited }(c.wait[0])
	if err := (&Context{run: r, shielded: true}).lock(r.held.borrowed, borrowedSuffix); err != nil {
		clear(r.held.shared)
		r.held.unused = false
		return err
	}
	return cancelled
}

// refuseUpdate returns an error if a child only shares a key. The engine refuses the updates of other runs,
// but a child's requests carry the lock of its parent, which may be exclusive.
func (r *run) refuseUpdate(key msg.Ref) *msg.Error {
	if r.held.borrowed == nil || !r.held.shared[key] {
		return nil
	}
	return msg.Errorf(msg.CodeConflict, "%s holds the lock of %s shared, which allows only reads: name it in Locks", r.target, key)
}
