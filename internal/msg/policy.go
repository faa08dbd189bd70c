package msg

import "slices"

// This file names the conflict policies, and translates between a policy and its stored form (docs/adr/0228).

// The conditional policies start a new run only after certain ends. No message or request has them in OnConflict: they
// travel as ConflictReject with HeaderOnConflict. A node of 0.8.0 thus refuses them if the id has a run, and repeats nothing.
const (
	ConflictRejectIfOpen  = ConflictRenew + 1 // refuse while the run is open, and start a new one after its end
	ConflictRenewIfFailed = ConflictRenew + 2 // start a new run after a failed one, and otherwise act as ConflictAttach
)

// HeaderOnConflict of a start with ConflictReject has the name of its conditional policy.
const HeaderOnConflict = ":on-conflict"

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

// At returns the policy that a conditional one amounts to at a run with a status. It returns any other policy as it is.
func (p ConflictPolicy) At(status WorkflowStatus) ConflictPolicy {
	switch {
	case !p.IsConditional():
		return p
	case status == WorkflowFailed, p == ConflictRejectIfOpen && status.Ended():
		return ConflictRenew
	case p == ConflictRejectIfOpen:
		return ConflictReject
	}
	return ConflictAttach
}

// Stored returns OnConflict and the headers of a start that has the policy. It does not change the given headers.
func (p ConflictPolicy) Stored(headers []Header) (ConflictPolicy, []Header) {
	if !p.IsConditional() {
		return p, headers
	}
	return ConflictReject, Inherit([]Header{{Name: HeaderOnConflict, Value: p.Name()}}, headers)
}

// policyOf is the inverse of Stored. A name from a later release counts as ConflictReject, which repeats nothing.
func policyOf(stored ConflictPolicy, headers []Header) ConflictPolicy {
	if stored != ConflictReject {
		return stored
	}
	if named, _ := ConflictPolicyNamed(HeaderOf(headers, HeaderOnConflict)); named.IsConditional() {
		return named
	}
	return ConflictReject
}

// Policy returns the conflict policy of a start, which may be conditional.
func (m *Message) Policy() ConflictPolicy { return policyOf(m.OnConflict, m.Headers) }

// Policy returns the conflict policy of a start, which may be conditional.
func (r *Request) Policy() ConflictPolicy { return policyOf(r.OnConflict, r.Headers) }

// Policy returns the conflict policy of a start, which may be conditional.
func (o *Outgoing) Policy() ConflictPolicy { return policyOf(o.OnConflict, o.Headers) }

// WithoutPolicy returns all headers but HeaderOnConflict. It does not change the given ones.
func WithoutPolicy(headers []Header) []Header {
	at := slices.IndexFunc(headers, func(h Header) bool { return h.Name == HeaderOnConflict })
	if at < 0 {
		return headers
	}
	return slices.Concat(headers[:at], headers[at+1:])
}
