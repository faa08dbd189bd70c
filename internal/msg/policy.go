package msg

import "slices"

// This file names the conflict policies (docs/adr/0228).

// The conditional policies start a new run only after certain ends.
const (
	ConflictRejectIfOpen  = ConflictRenew + 1 // refuse while the run is open, and start a new one after its end
	ConflictRenewIfFailed = ConflictRenew + 2 // start a new run after one that IsRenewable, and otherwise act as ConflictAttach
)

var conflictPolicyNames = [...]string{
	ConflictAttach:        "attach",
	ConflictReject:        "reject",
	ConflictReplace:       "replace",
	ConflictRenew:         "renew",
	ConflictRejectIfOpen:  "reject_if_open",
	ConflictRenewIfFailed: "renew_if_failed",
}

// ConflictPolicyNames returns the names of all policies.
func ConflictPolicyNames() []string { return slices.Clone(conflictPolicyNames[:]) }

// ConflictPolicyNamed returns the policy with a name, and reports whether there is one. The empty name means ConflictAttach.
func ConflictPolicyNamed(name string) (ConflictPolicy, bool) {
	if name == "" {
		return ConflictAttach, true
	}
	at := slices.Index(conflictPolicyNames[:], name)
	return ConflictPolicy(max(at, 0)), at >= 0
}

// Name returns the word for the policy in requests.
func (p ConflictPolicy) Name() string { return conflictPolicyNames[p] }

// Renews reports whether a start with the policy may follow an ended run, even with the same input. The id does not
// identify the run of such a start, so its callers wait for its invocation.
func (p ConflictPolicy) Renews() bool { return p >= ConflictRenew }

// IsConditional reports whether the policy is ConflictRejectIfOpen or ConflictRenewIfFailed.
func (p ConflictPolicy) IsConditional() bool { return p > ConflictRenew }

// At returns the policy that a conditional one amounts to at a run. It returns any other policy as it is.
func (p ConflictPolicy) At(w *Workflow) ConflictPolicy {
	switch {
	case !p.IsConditional():
		return p
	case w.IsRenewable(), p == ConflictRejectIfOpen && w.Status.Ended():
		return ConflictRenew
	case p == ConflictRejectIfOpen:
		return ConflictReject
	}
	return ConflictAttach
}

// IsRenewable reports whether a run has failed without a request to stop, and its error records no effect that may stand.
func (w *Workflow) IsRenewable() bool {
	mayStand := w.Err != nil && (w.Err.Has(CodeOutcomeUnknown) || HasFailedCompensation(w.Err))
	return w.Status == WorkflowFailed && !w.Cancelling && !mayStand
}

// IsRefusedStart reports whether a run only stands for a start that a queue has refused or debounced, and that has followed another run.
func (w *Workflow) IsRefusedStart() bool {
	if !w.Queued || w.Status != WorkflowFailed || w.Tombstone || !w.LineageOrZero().Replaced {
		return false
	}
	return w.Err.Code == CodeResourceExhausted || w.Err.Code == CodeSuperseded
}

// StandingRun returns the earlier run that ConflictRenewIfFailed must not repeat although refused starts have followed
// it, or nil. The list has the runs of an id, oldest first. A restart lifts this with Verdict.Repeats on a refused start.
func StandingRun(runs []*Workflow) *Workflow {
	for n, w := range slices.Backward(runs) {
		switch {
		case w.IsRefusedStart() && !w.Lineage.Verdict.Repeats:
		case n == len(runs)-1, w.IsRenewable():
			return nil
		default:
			return w
		}
	}
	return nil
}
