package attempt

import "context"

// This file lets a request end its attempt, with a verdict that replaces the function's.

// cancellable is the part of an attempt's context that the attempt itself can cancel.
type cancellable struct {
	context.Context
	cancel context.CancelCauseFunc
}

// ensureCancellable makes that part at its first use, because most local steps never wait for their context.
func (c *attemptContext) ensureCancellable() *cancellable {
	if c.cancellable.Load() == nil {
		ctx, cancel := context.WithCancelCause(c.Context)
		if !c.cancellable.CompareAndSwap(nil, &cancellable{ctx, cancel}) {
			cancel(nil)
		}
	}
	return c.cancellable.Load()
}

// Done implements context.Context.
func (c *attemptContext) Done() <-chan struct{} { return c.ensureCancellable().Done() }

// Err implements context.Context. The parent comes first, because that of a simulation has a clock of its own.
func (c *attemptContext) Err() error {
	err := c.Context.Err()
	if own := c.cancellable.Load(); err == nil && own != nil {
		return own.Err()
	}
	return err
}

// end cancels the context, and sets the verdict unless an earlier call has done so. The verdict has an error.
func (c *attemptContext) end(v Verdict) {
	c.imposed.CompareAndSwap(nil, &v)
	c.ensureCancellable().cancel(c.imposed.Load().Err)
}

// hasEnded reports whether end was called.
func (c *attemptContext) hasEnded() bool { return c.imposed.Load() != nil }

// release frees the context after the function has returned.
func (c *attemptContext) release() {
	if own := c.cancellable.Load(); own != nil {
		own.cancel(nil)
	}
}
