//go:build integration

package cli

import (
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestStepAfterTheLastTimeIsNeverDue(t *testing.T) {
	if got := stateOf(&client.PendingStep{Kind: "timer", Due: msg.Never.Std()}); got != "never due" {
		t.Errorf("got %q, want never due", got)
	}
}
