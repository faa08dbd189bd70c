package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/prelude"
)

// This file finds and checks the signals that are declared with StartsRun, and checks the conditions and policies of starts.
// See docs/design/starts-and-signals.md#starting-signals.

// startingSignals returns the starting signals of a workflow.
func (k *Kind) startingSignals() (signals []*Handler) {
	for _, h := range k.declared() {
		if h.StartsRun && h.isSignal() {
			signals = append(signals, h)
		}
	}
	return signals
}

func (h *Handler) isSignal() bool { return h.Mode == msg.ModeSignal && !h.Replies }

func namesOfHandlers(handlers []*Handler) (names []string) {
	for _, h := range handlers {
		names = append(names, h.Name)
	}
	return names
}

// startsRun reports whether a name is that of a starting signal of a workflow.
func (p *Program) startsRun(kind, signal string) bool {
	k := p.kinds.Get(kind)
	if k == nil && p.courier != nil {
		_, remote := p.courier.Find("", kind)
		return remote != nil && remote.Handler(signal).StartsRun
	}
	return k != nil && k.definition != nil && slices.Contains(k.definition.Starting, signal)
}

// refuseStartsRun finds StartsRun on a declaration that is no signal.
func (v *validation) refuseStartsRun(has bool, at, name string) {
	if has {
		v.mistake(at, "%s: StartsRun is an option of a signal; remove it, or declare a signal with NewSignal", name)
	}
}

// checkStarting finds StartsRun on the other declarations of a kind.
func (v *validation) checkStarting(d *Kind) {
	v.refuseStartsRun(d.StartsRun && d.Form != msg.FormWorkflow, d.At, "kind "+d.Name) // a workflow's handler has it too
	for _, h := range d.declared() {
		v.refuseStartsRun(h.StartsRun && !h.isSignal(), h.At, h.word()+" "+h.String())
	}
	for _, p := range d.declaredProgress() {
		v.refuseStartsRun(p.StartsRun, p.At, "progress of workflow "+d.Name)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.states {
		v.refuseStartsRun(s.StartsRun, s.At, "state "+s.Name+" of machine "+d.Name)
	}
}

// checkStartedBySignals finds the properties of a bound workflow that its starting signals rule out.
func (v *validation) checkStartedBySignals(d *Handler, w *Workflow) {
	signals := d.Kind.startingSignals()
	if len(signals) == 0 {
		return
	}

	isQueued := slices.ContainsFunc(v.app.queued, func(q *InQueue) bool { return q.Workflow == d })
	for _, c := range []struct {
		holds           bool
		problem, remedy string
	}{
		{!d.Input.Void, "an input", "make it Void, and take the values from ctx.ID() and the signal"},
		{!d.Output.Void, "a result", "make it Void, because a run that continues for a signal would drop its result"},
		{w.Tombstones, "Tombstones", "remove them, because the signal uses an id again"},
		{w.Locks != nil || w.Shares != nil || w.Requires != nil, "Locks, Shares or Requires", "move them to a child"},
		{isQueued, "InQueue", "put its activities or a child into the queue"},
	} {
		if c.holds {
			v.mistake(signals[0].At, "signal %v has StartsRun, but its workflow has %s; %s", signals[0], c.problem, c.remedy)
		}
	}
}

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
