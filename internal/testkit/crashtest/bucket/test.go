package bucket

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

// ForTest starts a server that ends with a test, or skips the test if SeaweedFS is missing.
func ForTest(t Test) *Server {
	t.Helper()
	s, err := Start(t.Context())
	if errors.Is(err, ErrMissing) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Proxy starts a proxy that ends with a test.
func (s *Server) Proxy(t Test) *Proxy {
	t.Helper()
	p, err := s.StartProxy()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}
