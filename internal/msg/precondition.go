package msg

// This file has the preconditions with which a request names the target that its caller has seen (docs/adr/0263).

// HasNewPrecondition reports whether a request has a precondition or a filter that a node of release 0.9.0 would ignore.
func (r *Request) HasNewPrecondition() bool {
	switch r.Operation {
	case OperationCancel, OperationTerminate, OperationPause, OperationResume, OperationAccept, OperationSetEdition,
		OperationSubmit, OperationAsk, OperationErase:
		return r.Holder.Run != 0
	case OperationDelete, OperationSkip:
		return r.Version != 0
	case OperationSurvey:
		return r.Survey != nil && !r.Survey.Invoked.IsZero()
	default:
		return false
	}
}

// RunReplaced returns the refusal of a request that names another run than the present one.
func RunReplaced(target Ref, named, present Index) *Error {
	return Errorf(CodeConflict, "run %d of %s was replaced: look at run %d first", named, target, present)
}
