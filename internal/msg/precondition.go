package msg

// This file has the preconditions with which a request names the target that its caller has seen (docs/adr/0263).

// RunReplaced returns the refusal of a request that names another run than the present one.
func RunReplaced(target Ref, named, present Index) *Error {
	return Errorf(CodeConflict, "run %d of %s was replaced: look at run %d first", named, target, present)
}
