package msg

import (
	"encoding/hex"
	"strconv"
)

// This file has the nouns of starts whose policy renews (docs/adr/0189).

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
