package msg

// ErrHeld ends a request that needs a run, at a server that holds its runs until it stops. The callers in that
// process compare it by identity and do not retry. All others get a copy, and retry.
var ErrHeld = Errorf(CodeUnavailable, "the server is draining: its runs continue after its next start, or on another node")

// IsHoldable reports whether a stop, a drain or a move holds the runs of the kind.
func (k *Kind) IsHoldable() bool { return k.Form == FormWorkflow && !k.Foreign && !k.Hidden() }
