package client

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestOverloadedServerGetsAPauseOfASecond(t *testing.T) {
	refusal := &Error{Code: msg.CodeResourceExhausted, Also: msg.Overloaded().Also, Retryable: true}
	if got := (attempted{}).result(refusal); got.Pause != time.Second || !got.Retryable || got.Unknown {
		t.Errorf("got %+v, want a repeat after a second", got)
	}
}
