//go:build integration

package cli

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestRequestOfAClientNeverBeginsAfterItsDeadline(t *testing.T) {
	t.Parallel()
	address, _ := serveTally(t, server.Config{DataDir: t.TempDir()})
	c := holdfast.Dial(address).With(t.Context())
	add := holdfast.NewUpdate[int, int](holdfast.NewEntity[struct{ Sum int }]("tally"), "add")
	for range 30 {
		past := holdfast.Deadline(time.Now().Add(-time.Millisecond))
		if _, err := add.Call(c, "a", 1, past); !errors.Is(err, holdfast.ErrDeadline) {
			t.Fatalf("got %v, want ErrDeadline", err)
		}
		if _, err := add.Submit(c, "a", 1, past); err != nil && !errors.Is(err, holdfast.ErrDeadline) { // an accepted one becomes a dead letter
			t.Fatal(err)
		}
	}
	if sum, err := add.Call(c, "a", 0); sum != 0 || err != nil {
		t.Errorf("got %d and %v, want that no request has run", sum, err)
	}
}

func TestNestedCallsOfACommandEndTogether(t *testing.T) {
	c := &commands{timeout: time.Hour}
	outer, cancelOuter := c.bounded(t.Context())
	defer cancelOuter()
	inner, cancelInner := c.bounded(outer)
	defer cancelInner()
	if inner.Done() != outer.Done() {
		t.Error("the inner call has a timer of its own, so its caller may not see the timeout")
	}
}
