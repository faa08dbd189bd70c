package database

import (
	"context"
	"errors"
)

// Test is a part of testing.TB. Programs use this package too, so it does not import testing.
type Test interface {
	Helper()
	Context() context.Context
	Cleanup(func())
	Skip(...any)
	Fatal(...any)
}

// ForTest starts a server that ends with a test, or skips the test if PostgreSQL is missing. The
// server does not sync, because tests end processes and never the machine.
func ForTest(t Test, settings ...string) *Server {
	t.Helper()
	s, err := New(t.Context(), append(settings, "fsync=off")...)
	if errors.Is(err, ErrMissing) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Remove() })
	return s
}
