package schedulerlag

import (
	"context"
	"errors"
	"sync"
	"time"
)

// WithTimeout returns a context that ends after a limit plus the prediction, even if that is made later. Its error is
// then context.DeadlineExceeded, but that of a derived context is context.Canceled.
func WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	t := &timeout{due: time.Now().Add(limit)}
	t.Context, t.end = context.WithCancelCause(parent)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(limit, t.check)
	return t, t.cancel
}

type timeout struct {
	context.Context
	end context.CancelCauseFunc
	due time.Time // without a prediction

	mu    sync.Mutex
	timer *time.Timer
}

func (t *timeout) check() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if left := time.Until(t.due) + Predicted(); left > 0 && t.Context.Err() == nil {
		t.timer.Reset(min(left, memory)) // the prediction may fall
		return
	}
	t.end(context.DeadlineExceeded)
}

func (t *timeout) cancel() {
	t.end(nil)
	t.timer.Stop()
}

// Err implements context.Context.
func (t *timeout) Err() error {
	err := t.Context.Err()
	if err != nil && errors.Is(context.Cause(t.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}
