package workflow

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file starts the children that work under the locks of a run. They keep each other out: see borrow.go.
// The run only lets its earlier requests go first. Its later ones never wait, because a child may need them.
// See docs/adr/0121.
//
// Invariants, for data that has msg.ReaderFacts:
//
//  1. A child with Locks or Shares starts after the end of the run's earlier events and messages.
//  2. It also waits for earlier calls, within a bound: a call may lead to a workflow that needs the child.
//  3. A patch in the journal stands for each postponed start. Without it the start is a step at once, as in the
//     journals of earlier releases.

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
	case r.cancelled && !x.shielded:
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
