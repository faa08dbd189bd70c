//go:build integration

package bucket

import (
	"errors"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestProxyDelaysAndCountsAndServerLeavesNothing(t *testing.T) {
	const delay = 100 * time.Millisecond
	fulltest.Slow(t, "starts SeaweedFS")
	s := ForTest(t)
	p := s.Proxy(t)
	p.SetDelay(delay)
	began := time.Now()
	if err := p.Client("a").Put(t.Context(), "b", []byte("0123")); err != nil {
		t.Fatal(err)
	}
	part, err := p.Client("a").Range(t.Context(), "b", 1, 2)
	if took := time.Since(began); err != nil || string(part) != "12" || took < 2*delay {
		t.Errorf("got %q and %v after %v, want 12 after at least %v", part, err, took, 2*delay)
	}
	if requests, bytes := p.Traffic(); requests != 2 || bytes != 6 {
		t.Errorf("got %d requests with %d bytes, want 2 with 6", requests, bytes)
	}
	left := append([]string{s.dir}, s.sockets...)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, name := range left {
		if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s after Close: got %v, want %v", name, err, fs.ErrNotExist)
		}
	}
}
