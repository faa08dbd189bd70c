package workflow

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// holding has the keys whose locks the run may use, with whether they are shared.
type holding struct{ shared map[msg.Ref]bool }

// TakeLocks waits until the run holds the locks of the keys in takes. A run that works
// under the locks of its parent takes none: its parent has checked that it holds all the
// keys.
func (x *Context) TakeLocks(takes, needs []msg.LockKey) *msg.Error {
	switch {
	case len(takes)+len(needs) == 0:
		return nil
	case x.live().inherits:
		x.setHeldKeys(append(takes, needs...))
		return nil
	case len(needs) > 0:
		return msg.Errorf(msg.CodeConflict,
			"the workflow requires locks of its parent: start it from a workflow that names the keys in Locks")
	}
	return x.lock(takes)
}

// lock requests keys and waits until the run holds them all.
func (x *Context) lock(keys []msg.LockKey) *msg.Error {
	r := x.live()
	if x.isCancelled(r) {
		return errCancelled()
	}
	h := hashing(nil).number(uint64(msg.StepLock))
	for _, k := range keys {
		shared := uint64(0)
		if k.Shared {
			shared = 1
		}
		h = h.text(k.Ref.Kind).text(k.Ref.Key).number(shared)
	}
	step, f := x.startStep(r, stepRequest{kind: msg.StepLock, name: [3]string{fmt.Sprintf("%d keys", len(keys))}, hash: h.sum()})
	r.emit(func(o *msg.Outcome) { o.Lock = &msg.LockKeys{Step: step, Keys: keys} })
	if err := x.Await(f); err != nil {
		return err
	}
	if _, err := f.Outcome(); err != nil {
		return err
	}
	x.setHeldKeys(keys)
	return nil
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

// Holds reports whether the run holds all keys, each in the mode that is requested.
func (x *Context) Holds(keys []msg.LockKey) bool {
	held := x.live().held
	for _, k := range keys {
		shared, ok := false, false
		if held != nil {
			shared, ok = held.shared[k.Ref]
		}
		if !ok || shared && !k.Shared {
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

// Raise raises an event. The future is ready when all entities have applied it. The keys
// are those that the event names.
func (x *Context) Raise(o msg.Outgoing, keys []msg.LockKey) *Future {
	r := x.live()
	if r.held != nil {
		for _, k := range keys {
			if err := r.refuseUnheld(k.Ref); err != nil {
				return Failed(err)
			}
		}
		o.Hold = true
	}
	return x.message(msg.StepEvent, o)
}

// errUnderLocks returns the error of a request that could wait for the run itself.
func errUnderLocks(what string) *msg.Error {
	return msg.Errorf(msg.CodeWouldDeadlock, "%s could wait for a key that this run has locked", what)
}

// awaitHeld waits for all steps that were requested under locks, so that they end before
// this run or its parent releases the locks.
func (r *run) awaitHeld() {
	if r.held == nil {
		return
	}
	x := &Context{run: r, shielded: true}
	for _, step := range sorted(r.open) {
		f := r.open[step]
		if f == nil || r.children[step] != nil && r.children[step].policy == CloseAbandon {
			continue
		}
		switch f.kind {
		case msg.StepCall, msg.StepEvent, msg.StepChild, msg.StepActivity:
			f.shielded = true
			_ = x.Await(f) // the result does not matter
		}
	}
}
