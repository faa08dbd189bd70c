//go:build integration

package drill

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
)

func TestPipedServerShutsDownWhenItsInputEnds(t *testing.T) {
	var log child.Log
	s, err := startPiped(new(load).serve("--data", t.TempDir(), "--listen", "127.0.0.1:0"), &log)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Kill()
	if err := s.Wait(t.Context()); err != nil {
		t.Fatalf("%v\n%s", err, &log)
	}

	if err := stopServer(s); err != nil {
		t.Errorf("got %v, want a complete shutdown\n%s", err, &log)
	}
}
