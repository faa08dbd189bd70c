package workflow

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// holding has the locks that the run may use, and its requests under them.
type holding struct {
	shared   map[msg.Ref]bool // by key
	required bool             // it has some of the keys beside its parent, not in place of it
	outside  map[msg.Ref]bool // keys at which a message outside of the lock may wait for it
	closed   bool             // the run only waits for the end of its requests
	marked   bool             // the journal has a postponed start or a message under the lock
	lastStop msg.StepNumber   // the number of steps when the run last stopped its work
	lending
	borrowing
}

// TakeLocks waits until the run holds the locks of the keys in takes. A run that works
// under the locks of its parent borrows them: its parent has checked that it holds all the
// keys.
func (x *Context) TakeLocks(takes, needs []msg.LockKey) *msg.Error {
	switch {
	case len(takes)+len(needs) == 0:
		return nil
	case x.live().inherits:
		return x.borrow(takes, needs)
	case len(needs) > 0:
		return msg.Errorf(msg.CodeConflict,
			"the workflow requires locks of its parent: start it from a workflow that names the keys in Locks")
	}
	if err := x.lock(takes, ""); err != nil {
		return err
	}
	x.setHeldKeys(takes)
	return nil
}

// lock requests keys and waits until the run holds them all. The suffix ends the name of the step.
func (x *Context) lock(keys []msg.LockKey, suffix string) *msg.Error {
	r := x.live()
	if x.isCancelled(r) {
		return errCancelled()
	}

	h := journal.Hashing(nil).Number(uint64(msg.StepLock))
	for _, k := range keys {
		shared := uint64(0)
		if k.Shared {
			shared = 1
		}
		if k.Updates {
			shared = 2
		}
		h = h.Text(k.Ref.Kind).Text(k.Ref.Key).Number(shared)
	}

	w := journal.Request{Kind: msg.StepLock, Name: [3]string{fmt.Sprintf("%d keys%s", len(keys), suffix)}, Hash: h.Sum()}
	if recorded := r.cursor.Peek(); r.past && recorded != nil && recorded.Kind == msg.StepLock {
		w.Hash = recorded.Hash // a move may have changed the affinities of the keys since
	}

	step, f := x.startStep(r, w)
	r.writer.Lock(msg.LockKeys{Step: step, Keys: keys})
	if err := x.Await(f); err != nil {
		return err
	}
	_, err := f.Outcome()
	return err
}

// setHeldKeys sets the keys that the run or its parent holds.
func (x *Context) setHeldKeys(keys []msg.LockKey) {
	r := x.live()
	r.held = &holding{shared: map[msg.Ref]bool{}}
	for _, k := range keys {
		shared, twice := r.held.shared[k.Ref]
		r.held.shared[k.Ref] = k.Shared && (shared || !twice)
	}
}

// inheritsLocks reports whether a run works under the locks of its parent. The header of a run that
// is past does not tell, but its journal does: other runs begin with the step that locks their own keys.
func inheritsLocks(t *msg.Turn) bool {
	if !isPast(t.Workflow) || t.State.Fields == nil {
		return !t.Workflow.Hold.IsZero()
	}

	if first := firstStep(t.State.Fields); first != nil {
		return first.Kind != msg.StepLock || isBorrowing(first)
	}
	status := t.Workflow.Status
	return (status != msg.WorkflowFailed && status != msg.WorkflowCancelled) || journalLen(t) > 1 // otherwise its code may not have begun
}

// firstStep returns the first step of a journal, or nil.
func firstStep(journal msg.Fields) (first *msg.Step) {
	journal.Items(msg.JournalField, func(_ int, item []byte) bool {
		entry, err := msg.DecodeEntry(item)
		if len(entry.Steps) > 0 {
			first = &entry.Steps[0]
		}
		return err == nil && first == nil
	})
	return first
}

// isPast reports whether the function of a run has returned for good. It is then only executed for queries.
func isPast(w *msg.Workflow) bool { return w.Status.Ended() || w.HandedOver() }

// Recall adds keys to those of a run that is past, if the next step in its journal has a kind and begins with a
// name. The run has held the keys then, although a move may have given their kinds other affinities since.
func (x *Context) Recall(kind msg.StepKind, name string, keys ...msg.LockKey) {
	r := x.live()
	if !r.past || r.held == nil {
		return
	}
	if step := r.cursor.Peek(); step != nil && step.Kind == kind && strings.HasPrefix(step.Name, name) {
		for _, k := range keys {
			if _, known := r.held.shared[k.Ref]; !known {
				r.held.shared[k.Ref] = false
			}
		}
	}
}

// Holds reports whether the run holds all keys, each in the mode that is requested.
func (x *Context) Holds(keys []msg.LockKey) bool {
	held := x.live().held
	for _, k := range keys {
		shared, ok := false, false
		if held != nil {
			shared, ok = held.shared[k.Ref]
		}
		if !ok || (shared && !k.Shared) {
			return false
		}
	}
	return true
}

// Locked reports whether the run works under locks.
func (x *Context) Locked() bool { return x.live().held != nil }

// refuseUnheld returns an error if a run under locks does not hold a key: it could wait
// there for a request that waits for the run.
func (r *run) refuseUnheld(key msg.Ref) *msg.Error {
	if r.held == nil {
		return nil
	}
	if _, ok := r.held.shared[key]; ok {
		return nil
	}
	return msg.Errorf(msg.CodeConflict,
		"%s works under locks, but does not hold %s; name it in Locks", r.target, key)
}

// space returns the key that the lock on a message's target covers.
func space(o *msg.Outgoing) msg.Ref {
	if o.Affinity != "" {
		return msg.Ref{Kind: o.Affinity, Key: o.Target.Key}
	}
	return o.Target
}

// admitRequest does not return if the current strand may make no further request.
func (r *run) admitRequest() {
	if r.strands.current.halts {
		r.halt()
	}
	for r.held.closed { // another strand makes it, which ends with the run
		r.strands.current.block()
	}
}

// noteRequest notes the future of an event or message, for which later children and the end of the run wait.
func (h *holding) noteRequest(f *Future) *Future {
	h.brief = withOpen(h.brief, f)
	return f
}

// CallLocked is Call in a run under locks. Updates reports whether the call may change its target.
func (x *Context) CallLocked(o msg.Outgoing, updates bool) *Future {
	r, key := x.live(), space(&o)
	if r.past {
		x.Recall(msg.StepCall, o.Target.String(), msg.LockKey{Ref: key})
	}
	if err := r.refuseUnheld(key); err != nil {
		return Failed(err)
	}
	if updates {
		if err := r.refuseUpdate(key); err != nil {
			return Failed(err)
		}
	}
	r.admitRequest()
	f := x.Call(o)
	r.held.calls = withOpen(r.held.calls, f)
	return f
}

// SendLocked is Send in a run under locks. A message that is due now is processed under the lock of its
// target, if the run holds that alone.
func (x *Context) SendLocked(o msg.Outgoing) {
	key := space(&o)
	if o.Kind != 0 || o.NotBefore > x.live().now || !x.Holds([]msg.LockKey{{Ref: key}}) {
		x.Send(o)
		return
	}
	r := x.live()
	r.admitRequest()
	o.Hold = r.sendsUnderLock(key)
	x.Send(o)
	if !o.Hold {
		if r.held.outside == nil {
			r.held.outside = map[msg.Ref]bool{}
		}
		r.held.outside[key] = true
		return
	}
	if !r.cursor.Replaying() {
		r.writer.LastStep().SetUnderLock()
	}
	r.held.marked = true
	r.held.noteRequest(r.work.open[r.cursor.Steps()])
}

// sendsUnderLock reports whether the next message to a key carries the lock. It does not while an earlier release may
// continue the run. After a message outside of the lock the run goes on like that, so that its messages keep their order.
func (r *run) sendsUnderLock(key msg.Ref) bool {
	if recorded := r.cursor.Peek(); recorded != nil {
		return recorded.IsUnderLock()
	}
	return r.writer.Facts() && !r.held.outside[key]
}

// ChildLocked is Child for a workflow that works under the locks of the run. An isolated one has keys in Locks or Shares.
func (x *Context) ChildLocked(o msg.Outgoing, policy ParentClose, isolated bool) *Future {
	o.Hold = true
	return x.inOrder(&request{start: o, policy: policy, isolated: isolated})
}

// PassesLocks reports whether the workflow that the run's tail call starts can work under the locks of the run's
// parent, as the run does. A run's own locks end with it, and the target then locks its keys itself.
func (x *Context) PassesLocks(takes, needs []msg.LockKey) bool {
	r := x.live()
	return r.inherits && r.held != nil && len(takes)+len(needs) > 0 && x.Holds(takes) && x.Holds(needs) &&
		(len(takes) == 0 || !r.held.required)
}

// Raise raises an event. The future is ready when all entities have applied it. The keys
// are those that the event names.
func (x *Context) Raise(o msg.Outgoing, keys []msg.LockKey) *Future {
	r := x.live()
	if r.held == nil {
		return x.message(msg.StepEvent, &o)
	}
	x.Recall(msg.StepEvent, o.Handler, keys...)
	o.Hold = true
	for _, k := range keys {
		if err := cmp.Or(r.refuseUnheld(k.Ref), r.refuseUpdate(k.Ref)); err != nil {
			return Failed(err)
		}
	}
	r.admitRequest()
	return r.held.noteRequest(x.message(msg.StepEvent, &o))
}

// errUnderLocks returns the error of a request that could wait for the run itself.
func errUnderLocks(what string) *msg.Error {
	return msg.Errorf(msg.CodeWouldDeadlock, "%s could wait for a key that this run has locked", what)
}
