package msg

import (
	"encoding/hex"
	"slices"
	"strconv"
)

// This file has the nouns of starts: the conflict policies (docs/design/starts-and-signals.md#conditional-policies), and the keys and
// errors of starts whose policy renews.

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

// The functions below serve starts whose policy renews (docs/design/starts-and-signals.md#renewing-starts).

// StartKey returns the idempotency key of the start that precedes a request, or "" if that has none.
func StartKey(request, key string) string {
	if key == "" {
		return ""
	}
	sum := FingerprintOf("start", request, key)
	return hex.EncodeToString(sum[:])
}

// EndedWith describes a run of which only the answer to its start is known, since its id may have a later run by now.
// The result has no Run and no times.
func EndedWith(output Payload, err *Error) *Workflow {
	switch {
	case err == nil:
		return &Workflow{Status: WorkflowCompleted, Output: output}
	case err.Code == CodeCancelled && err.Compensations != CompensationsFailed:
		return &Workflow{Status: WorkflowCancelled, Err: err}
	}
	return &Workflow{Status: WorkflowFailed, Err: err}
}

// CodeTooManyCallers is a special case of CodeResourceExhausted, which the system adds to Error.Also.
const CodeTooManyCallers = "too_many_callers"

// NoPlace returns the error of a wait for a renewing start whose run has too many callers. Its detail names the run.
func NoPlace(run Ref, callers int) *Error {
	e := Errorf(CodeResourceExhausted, "%s is running, and %d starts wait for it already: send it a signal or a request, or wait for it by its id", run, callers)
	e.Detail = []byte(strconv.QuoteToASCII(run.String()))
	return e.With(CodeTooManyCallers)
}

// IsNoPlace reports whether the answer of a start, which may be nil, is NoPlace and not the error of its run.
// The code alone does not tell, because a run may fail with the NoPlace of another one.
func IsNoPlace(answer *Error, run Ref) bool {
	return answer != nil && answer.Has(CodeTooManyCallers) && string(answer.Detail) == strconv.QuoteToASCII(run.String())
}
