package service

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Keys returns the keys that a run of a workflow names for its input.
type Keys func(input msg.Payload) ([]msg.Ref, error)

// lockKeys returns the keys of a run with this input: those that it takes, and those
// that its parent has to hold.
func (p *Program) lockKeys(w *Workflow, input msg.Payload) (takes, needs []msg.LockKey, failure *msg.Error) {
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
			return nil, nil, msg.Invalid("lock keys of the workflow: %v", err)
		}
		for _, ref := range refs {
			*named.to = append(*named.to, msg.LockKey{Ref: p.spaceOf(ref), Shared: named.shared})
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

// underLocks lets a child work under the locks of its parent if it names keys and the
// parent holds them. Otherwise the child would wait for its parent for ever.
func (r *Run) underLocks(out *msg.Outgoing) *msg.Error {
	k := r.program.kinds.Get(out.Target.Kind)
	if !r.Locked() || k == nil || k.workflow() == nil {
		return nil
	}
	takes, needs, failure := r.program.lockKeys(k.workflow(), out.Payload)
	if failure != nil || len(takes)+len(needs) == 0 {
		return failure
	}
	if out.Hold = r.Holds(append(takes, needs...)); !out.Hold {
		return msg.Errorf(msg.CodeWouldDeadlock, "%s needs locks that this run does not hold", out.Target)
	}
	return nil
}

// raise raises an event.
func (r *Run) raise(out msg.Outgoing) *workflow.Future {
	var keys []msg.LockKey
	for _, ref := range out.Refs {
		keys = append(keys, msg.LockKey{Ref: r.program.spaceOf(ref)})
	}
	return r.Raise(out, keys)
}
