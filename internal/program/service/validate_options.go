package service

import (
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file finds the options of declarations and requests that cannot work where they are given.

// checkRequests finds the requests of a workflow with locks.
func (v *validation) checkRequests(k *boundKind) {
	w := k.workflow()
	if w == nil || (w.Locks == nil && w.Shares == nil && w.Requires == nil) {
		return
	}
	for _, d := range k.declaration.declared() {
		if d.Replies {
			v.mistake(d.At, "request %v: the workflow has Locks, Shares or Requires, so it would hold keys while it waits for callers; "+
				"take the locks in a child workflow", d)
		}
	}
}

// Guarantees. An option is refused if it promises a guarantee which its request cannot have. Any other option without an effect
// does no harm, and is ignored.

// CheckGuarantees returns an error if a request has such an option. The request comes from a handler or workflow if
// inTurn is set, and from a client otherwise.
func CheckGuarantees(r *client.Request, inTurn bool) *msg.Error {
	switch {
	case r.Operation == client.Signal && !r.Deadline.IsZero():
		return msg.Invalid("signal %s cannot have a Deadline: remove it, and put the time into the signal's value", r.Handler)
	case r.Operation == client.Raise && inTurn:
		return checkKeyless("event", r.Handler, r)
	}
	return nil
}

// checkKeyless returns an error if an event or a sent activity of a turn has a key, which would keep no repeat from running.
func checkKeyless(noun, name string, r *client.Request) *msg.Error {
	if r.IdempotencyKey == "" {
		return nil
	}
	return msg.Invalid("%s %s cannot have an IdempotencyKey here: remove it, and let the receiver compare an id in the input", noun, name)
}

// The option Varies. A declaration keeps it in the shape of its input.

// WholeInput stands for all fields in Contract.Varies.
const WholeInput = value.Whole

// checkVaries finds a varying field that an input lacks.
func (v *validation) checkVaries(at, name string, input *shape.Shape) {
	if err := input.CheckVaries(); err != nil {
		v.mistake(at, "%s: %v", name, err)
	}
}

// refuseVaries finds Varies on the declarations of a kind that have no input.
func (v *validation) refuseVaries(d *Kind) {
	const cure = "Varies is an option of a declaration with an input, such as a handler or an activity"
	if len(d.Varies) > 0 && d.Form != msg.FormWorkflow {
		v.mistake(d.At, "kind %s: %s", d.Name, cure)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.states {
		if len(s.Varies) > 0 {
			v.mistake(s.At, "state %s of machine %s: %s", s.Name, d.Name, cure)
		}
	}
}
