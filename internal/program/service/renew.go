package service

import (
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/prelude"
)

// CheckConditions returns an error if a request has Renew or IfStarted where that cannot work. The request comes from a
// handler or workflow if inTurn is set, and from a client otherwise.
func CheckConditions(r *client.Request, inTurn bool) *msg.Error {
	switch {
	case !r.IfStarted && r.OnConflict != Renew:
		return nil
	case r.IfStarted && (inTurn || r.Operation != client.Signal):
		return msg.Invalid("IfStarted is an option of a signal's Submit: remove it")
	case r.Delay != 0 || !r.NotBefore.IsZero():
		return ErrDelayedCondition
	}
	return nil
}

// MoveRenew moves the policy Renew, if a request to a run has it, to the start that precedes the request.
func MoveRenew(asked, start *client.Request) {
	if asked.OnConflict != Renew {
		return
	}
	asked.OnConflict = ""
	start.OnConflict = Renew
	start.IdempotencyKey = msg.StartKey(asked.Handler, asked.IdempotencyKey)
	start.Header = prelude.Mark(start.Header)
}

// ErrDelayedCondition refuses a delayed request with Renew or IfStarted.
var ErrDelayedCondition = msg.Invalid("a delayed request cannot depend on the present run: remove the delay, or Renew and IfStarted")

// awaitingFormat returns the outcome of a turn before msg.ReaderRules. One with a renewing start has to wait.
func awaitingFormat(o *msg.Outcome) *msg.Outcome {
	for n := range o.Sends {
		if o.Sends[n].OnConflict == msg.ConflictRenew {
			return &msg.Outcome{Run: o.Run, Fault: msg.RenewTooEarly().Message, Passing: true}
		}
	}
	return o
}
