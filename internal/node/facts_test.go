//go:build integration

package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// slowFormat is a host at which the raise to format 6 waits for a silent node, and then fails.
type slowFormat struct {
	host.Host
	answer chan struct{}
}

func (s slowFormat) Capabilities() host.Capabilities { return host.Capabilities{Format: s} }
func (slowFormat) Reader() int                       { return 1 }

func (s slowFormat) Raise(_ context.Context, reader int) error {
	if reader < msg.ReaderFacts {
		return nil
	}
	<-s.answer
	return host.ErrOlderNode
}

func TestRaiseInTheBackgroundNeitherDelaysNorRefusesAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := slowFormat{answer: make(chan struct{})}
		r := newRaiser(&Config{Host: h, Logger: slog.New(slog.DiscardHandler)})
		defer r.stop()
		aside := make(chan error)
		go func() { aside <- r.raiseAside(t.Context(), msg.ReaderFacts) }()
		synctest.Wait()
		during := r.raise(t.Context(), msg.ReaderQueues)
		close(h.answer)
		refusal := <-aside
		if after := r.raise(t.Context(), msg.ReaderRows); during != nil || after != nil || !errors.Is(refusal, host.ErrOlderNode) {
			t.Errorf("got %v during and %v after the refusal %v", during, after, refusal)
		}
	})
}
