package workflow

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has both sides of a child that works under the locks of its parent. The child locks the keys that it borrows, and the
// engine keeps the borrowers of a key apart. See docs/design/locks.md#children-and-lent-keys.
//
// Invariants of the child, for runs with a seed:
//
//  1. The code of the child runs only while it holds its keys.
//  2. Before its first effect, the child gives the keys back while it waits for a signal or a promise: a
//     sibling may need them to send that.
//
// Invariants of the parent, for data that has msg.FormatFacts:
//
//  1. A child with Locks or Shares starts after the end of the run's earlier events and messages.
//  2. It also waits for earlier calls, within a bound: a call may lead to a workflow that needs the child.
//  3. A patch in the journal stands for each postponed start. Without it the start is a step at once, as in the
//     journals of earlier releases.

// The child's side: it borrows keys.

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

// The parent's side: it starts the children that work under its locks. They keep each other out, so the parent only lets its
// earlier requests go first. Its later ones never wait, because a child may need them.

// lending has the futures of a run's work under locks. Some may be ready.
type lending struct {
	brief []*Future // of events and messages, and of waits for calls
	calls []*Future // for which no child has waited yet
	long  []*Future // of the other calls, and of children, also postponed ones
}

// request is the start of a child under the locks of its parent.
type request struct {
	start    msg.Outgoing
	policy   ParentClose
	isolated bool // it has keys in Locks or Shares
}

// inOrder starts a child now, or after the earlier requests. It cannot ignore those to other keys, because
// their tail calls may lead to any key.
func (x *Context) inOrder(q *request) *Future {
	r := x.live()
	r.admitRequest()
	h := r.held
	h.brief = slices.DeleteFunc(h.brief, isDone)
	h.calls = slices.DeleteFunc(h.calls, isDone)
	if !q.isolated || len(h.brief)+len(h.calls) == 0 || x.isCancelled(r) || !r.takesMark(&msg.MarkPostponement, r.writer.Facts()) {
		return h.noteChild(x.Child(q.start, q.policy))
	}
	h.marked = true
	if len(h.calls) > 0 {
		h.brief = append(h.brief, r.allowTime(h.calls))
		h.long = append(h.long, h.calls...)
		h.calls = nil
	}
	return h.noteChild(x.postpone(q, slices.Clone(h.brief)))
}

func (l *lending) noteChild(f *Future) *Future {
	l.long = withOpen(l.long, f)
	return f
}

// allowTime returns a future that is ready when some calls have ended, or have had their time.
func (r *run) allowTime(calls []*Future) *Future {
	over := &Future{}
	r.spawnForChild(over, func() {
		for range msg.PostponeTimers {
			r.strands.current.halts = false // the child may outlive a function that has failed
			calls = slices.DeleteFunc(calls, isDone)
			r.awaitFutures(calls, msg.PostponeTime)
		}
		over.complete(msg.Payload{}, nil)
	})
	return over
}

// postpone starts a coroutine that starts a child when the obstacles are gone.
func (x *Context) postpone(q *request, obstacles []*Future) *Future {
	r, ended := x.run, &Future{}
	r.spawnForChild(ended, func() {
		for _, f := range obstacles {
			r.outlast(f)
		}
		f := x.startLate(q)
		r.outlast(f)
		ended.kind, ended.batch = f.kind, f.batch
		r.mistakes.children.passOn(f, ended)
		ended.complete(f.Outcome())
	})
	return ended
}

// spawnForChild adds a coroutine that works for a postponed start, and completes result.
func (r *run) spawnForChild(result *Future, body func()) {
	c := r.branch(r.strands.current, body)
	c.undo, c.undoHeard = r.strands.current.undo, r.strands.current.undoHeard
	c.result, result.place = result, r.strands.current.position.Place()
	result.runner, result.strand = c, r.strands.current.result
	c.postponed = true
}

// startLate starts a postponed child. If the function has failed or the context was cancelled meanwhile, a child with
// CloseCancel does not begin. Any other is treated as if it had begun at once.
func (x *Context) startLate(q *request) *Future {
	r := x.run
	cancelled := x.isCancelled(r)
	if q.policy == CloseCancel && (cancelled || r.strands.current.halts) {
		return Failed(cmp.Or(x.stopError(), errCancelled()))
	}
	r.strands.current.halts = false
	f := (&Context{run: r, shielded: true, values: x.values}).Child(q.start, q.policy)
	f.shielded = x.shielded
	switch {
	case r.isCancelled() && !x.shielded:
		r.cancelChild(f.step)
	case cancelled:
		r.stopChild(f.step)
	case x.scope != nil:
		r.work.addToScope(x.scope, f)
	}
	return f
}

// withOpen adds a future to a list. Before the list grows, it removes those that are ready.
func withOpen(list []*Future, f *Future) []*Future {
	if len(list) == cap(list) {
		list = slices.DeleteFunc(list, isDone)
	}
	return append(list, f)
}

func isDone(f *Future) bool { return f.done }
