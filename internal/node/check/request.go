package check

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file checks the open requests to other applications (docs/design/calls-between-applications.md#the-calling-side). Their inputs
// are read there, not here.

// isOwnRemote reports whether a kind is one that Remote has added to the program.
func (c *Check) isOwnRemote(kind string) bool {
	return c.kinds[kind] != nil && c.kinds[kind].Remote != nil
}

// mayBeOfRemote reports whether Remote has added a kind to this program, or may have added it to an earlier one.
func (c *Check) mayBeOfRemote(kind string) bool {
	return c.isOwnRemote(kind) || (c.kinds[kind] == nil && courier.ApplicationOf(kind) != "")
}

// checkRemoteOutbox checks the requests in an entity, and reports whether it has any.
func (c *Check) checkRemoteOutbox(of msg.Ref, fields msg.Fields) (hasRequests bool) {
	if !c.mayBeOfRemote(of.Kind) {
		return false
	}
	courier.EachRequest(fields, func(r courier.Request) {
		hasRequests = true
		c.checkRequest(of, &r)
	})
	return hasRequests
}

// checkEnclosed checks an input that encloses a request, and reports whether the input needs no other check.
func (c *Check) checkEnclosed(in inventory.Input) (isChecked bool) {
	m := in.Message
	if !c.mayBeOfRemote(m.Target.Kind) || m.Handler == msg.HandlerRun {
		return false
	}

	// A dead letter is no open request. Like any other, it only needs its kind.
	if r, ok := courier.ReadRequest(m.Payload.Body); ok && in.Part != inventory.PartDeadLetter {
		c.checkRequest(m.Target, &r)
		return true
	}
	return c.isOwnRemote(m.Target.Kind)
}

// checkRequest reports a request unless the program still sends its kind to the same application. Later requests would
// otherwise pass it, or it would never be delivered.
func (c *Check) checkRequest(at msg.Ref, r *courier.Request) {
	c.inputs++
	if c.isOwnRemote(at.Kind) && slices.Contains(c.kinds[at.Kind].Remote.Kinds, r.Target.Kind) {
		return
	}
	c.add(at, Finding{Problem: fmt.Sprintf("a request from %s to %s is open: keep %s in Remote(%q) until that application has answered it",
		r.Sender, r.Target, r.Target.Kind, courier.ApplicationOf(at.Kind))})
}
