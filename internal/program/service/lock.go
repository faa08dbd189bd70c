package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Keys returns the keys that a run of a workflow names for its input.
type Keys func(input msg.Payload) ([]msg.Ref, error)

// lockKeys returns the keys of a run with this input: those that it takes, and those
// that its parent has to hold.
func (r *Run) lockKeys(w *Workflow, input msg.Payload) (takes, needs []msg.LockKey, failure *msg.Error) {
	for _, named := range []struct {
		keys   Keys
		to     *[]msg.LockKey
		shared bool
	}{{w.Locks, &takes, false}, {w.Shares, &takes, true}, {w.Requires, &needs, false}} {
		if named.keys == nil {
			continue
		}
		refs, err := named.keys(input)
		if err != nil {
			r.RepeatIfOutage(err)
			return nil, nil, msg.Invalid("lock keys of the workflow: %v", err)
		}
		for _, ref := range refs {
			*named.to = append(*named.to, msg.LockKey{Ref: r.program.spaceOf(ref), Shared: named.shared})
		}
	}
	return takes, needs, nil
}

// spaceOf returns the key that a lock on a ref covers, in its space.
func (p *Program) spaceOf(ref msg.Ref) msg.Ref {
	if k := p.kinds.Get(ref.Kind); k != nil && k.declaration.Affinity != nil {
		ref.Kind = k.declaration.Affinity.Name
	}
	return ref
}

// call makes a call, under the locks of the run if it has any.
func (r *Run) call(out msg.Outgoing) *workflow.Future {
	out.Reads = r.program.reads(&out)
	r.prepareRemoteCall(&out)
	if !r.Locked() {
		return r.Call(out)
	}
	return r.CallLocked(out, r.program.updates(&out))
}

// reads reports whether a call is known to change nothing.
func (p *Program) reads(call *msg.Outgoing) bool {
	k := p.kinds.Get(call.Target.Kind)
	if k == nil || call.Kind != 0 {
		return call.Kind == msg.MessageExists
	}
	h := k.handlers.Get(call.Handler)
	return h != nil && (h.declaration.Mode == msg.ModeRead || h.declaration.Mode == msg.ModeQuery)
}

// updates reports whether a call may change its target. One without a handler fails by itself.
func (p *Program) updates(call *msg.Outgoing) bool {
	k := p.kinds.Get(call.Target.Kind)
	if k == nil || call.Kind != 0 {
		return call.Kind == msg.MessageDelete
	}
	h := k.handlers.Get(call.Handler)
	return h != nil && h.declaration.Mode != msg.ModeRead
}

// send sends a message, under the lock of its target if the run holds that.
func (r *Run) send(out msg.Outgoing) {
	if !r.Locked() {
		r.Send(out)
		return
	}
	if k := r.program.kinds.Get(out.Target.Kind); k != nil {
		out.Affinity = k.declaration.AffinityName() // an address may be older than a move
	}
	r.SendLocked(out)
}

// child starts a workflow. If that names keys and the run holds locks, it works under those:
// otherwise it would wait for the run for ever.
func (r *Run) child(out msg.Outgoing, policy workflow.ParentClose) *workflow.Future {
	k := r.program.kinds.Get(out.Target.Kind)
	if r.remoteChildFor(&out) || !r.Locked() || k == nil || k.workflow() == nil {
		return r.Child(out, policy)
	}
	takes, needs, failure := r.lockKeys(k.workflow(), out.Payload)
	if failure != nil {
		return workflow.Failed(failure)
	}
	keys := slices.Concat(takes, needs)
	if len(keys) == 0 {
		return r.Child(out, policy)
	}
	r.Recall(msg.StepChild, out.Target.String(), keys...)
	if !r.Holds(keys) {
		return workflow.Failed(msg.Errorf(msg.CodeWouldDeadlock, "%s needs locks that this run does not hold", out.Target))
	}
	return r.ChildLocked(out, policy, len(takes) > 0)
}

// tail sets the tail call of the run. It is made under the run's locks if these cover its target.
func (r *Run) tail(out msg.Outgoing) {
	switch k := r.program.kinds.Get(out.Target.Kind); {
	case !r.Locked() || k == nil:
	case k.workflow() == nil:
		out.Hold = r.Holds([]msg.LockKey{{Ref: r.program.spaceOf(out.Target)}})
	default:
		takes, needs, failure := r.lockKeys(k.workflow(), out.Payload)
		out.Hold = failure == nil && r.PassesLocks(takes, needs)
	}
	r.Tail(out)
}

// raise raises an event.
func (r *Run) raise(out msg.Outgoing) *workflow.Future {
	var keys []msg.LockKey
	for _, ref := range out.Refs {
		keys = append(keys, msg.LockKey{Ref: r.program.spaceOf(ref)})
	}
	return r.Raise(out, keys)
}
