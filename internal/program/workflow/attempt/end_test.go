package attempt

import (
	"context"
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestNoRequestBeginsWhileAnotherGoroutineEndsTheAttempt(t *testing.T) {
	ctx := Direct(t.Context())
	contextOf(ctx).imposed.Store(&Verdict{Err: msg.Overloaded()}) // that goroutine has yet to cancel the context

	_, err := NewSender(ctx).Begin(ctx, &client.Request{Operation: client.Call})

	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the error of the ended context", err)
	}
}
