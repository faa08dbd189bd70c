package service

import (
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/prelude"
)

// Renews reports whether the policy with a name may start a new run after an ended one; see msg.ConflictPolicy.Renews.
func Renews(name string) bool {
	policy, _ := msg.ConflictPolicyNamed(name)
	return policy.Renews()
}

// CheckConditions returns an error if a request has IfStarted, or a policy that renews, where that cannot work. The request
// comes from a handler or workflow if inTurn is set, and from a client otherwise.
func CheckConditions(r *client.Request, inTurn bool) *msg.Error {
	switch {
	case !r.IfStarted && !Renews(r.OnConflict):
		return nil
	case r.IfStarted && (inTurn || r.Operation != client.Signal):
		return msg.Invalid("IfStarted is an option of a signal's Submit: remove it")
	case r.Delay != 0 || !r.NotBefore.IsZero():
		return DelayedCondition(r.OnConflict)
	}
	return nil
}

// CheckAskPolicy returns an error if a request to a run has a policy that the start before it cannot have.
func CheckAskPolicy(name string) *msg.Error {
	if policy, _ := msg.ConflictPolicyNamed(name); policy.IsConditional() {
		return msg.Invalid("the start of a request cannot have the policy %s: use attach or renew", name)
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

// DelayedCondition returns the refusal of a delayed request with IfStarted, or with the named policy if that renews.
func DelayedCondition(name string) *msg.Error {
	if policy, _ := msg.ConflictPolicyNamed(name); policy.IsConditional() {
		return msg.Invalid("a delayed request cannot depend on the present run: remove the delay, or the policy %s", name)
	}
	return msg.Invalid("a delayed request cannot depend on the present run: remove the delay, or Renew and IfStarted")
}
