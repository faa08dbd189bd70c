package msg

// This file has the errors of a server that is starting or stopping, or that holds its runs or its restored data.

// CodeServerLeft is a further code of CodeUnavailable: the server that had the request is stopping, or is gone.
const CodeServerLeft = "server_left"

// CodeRecovering is a further code of CodeUnavailable: the server has not finished its start, so it has done nothing.
const CodeRecovering = "recovering"

// ErrHeld ends a request that needs a run, at a server that holds its runs until it stops. The callers in that
// process compare it by identity and do not retry. All others get a copy, and retry.
var ErrHeld = Errorf(CodeUnavailable, "the server is draining: its runs continue after its next start, or on another node").With(CodeServerLeft)

// IsHoldable reports whether a stop, a drain or a move holds the runs of the kind.
func (k *Kind) IsHoldable() bool { return k.Form == FormWorkflow && !k.Foreign && !k.Hidden() }

// CodeNotActivated is a further code of CodeUnavailable: the server has refused the request, because its data is held.
const CodeNotActivated = "not_activated"

// ErrNotActivated refuses a change of restored data that waits for its activation.
var ErrNotActivated = Errorf(CodeUnavailable,
	"the data is restored, and only serves reads: to take over, stop the original and run holdfast activate").With(CodeNotActivated)
