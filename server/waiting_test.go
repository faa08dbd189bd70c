//go:build integration

package server

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestSignalRetentionMakesADeadLetterOfASignalWithoutARun(t *testing.T) {
	bill := holdfast.NewWorkflow[int, int]("bill")
	holdfast.NewSignal[int](bill, "paid")
	c := memoryConfig(t)
	c.App = holdfast.NewApp("bills", bill.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil }))
	c.SignalRetention = -time.Second
	if _, err := New(c); err == nil || !strings.Contains(err.Error(), "--signal-retention") {
		t.Errorf("got %v, want the refusal of a negative time", err)
	}
	c.SignalRetention = time.Millisecond
	s := startServer(t, c).waitReady()
	defer s.end()
	s.ask("POST", "/v1/workflows/bill/typo/signals/paid", "12")
	s.eventually("/v1/dead-letters", "no run of bill/typo has started within 1ms")
}
