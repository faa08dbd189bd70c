package leader

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFollowerRefusesARequestWhoseCallerHasLeft(t *testing.T) {
	var d Door
	d.opening.Store(new(opening))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := d.Do(ctx, new(msg.Request)).Err; got == nil || got.Code != msg.CodeCancelled {
		t.Errorf("got %v, want cancelled", got)
	}
}
