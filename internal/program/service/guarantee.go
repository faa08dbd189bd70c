package service

import (
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses the options that promise a guarantee which their request cannot have. Any other option without an
// effect does no harm, and is ignored.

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
