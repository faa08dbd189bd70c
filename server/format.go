package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

const (
	// olderPause is the time between two attempts of a leader to raise the format.
	olderPause = 500 * time.Millisecond
	// olderLogEvery is the time between two lines in the log about a wait for older nodes.
	olderLogEvery = 10 * time.Second
)

// olderWait returns a function that shows, in the log and to explain, why a program with a newer
// format does not serve yet.
func olderWait(logger *slog.Logger, explain func(reason error)) func(refusal error) {
	var logged time.Time
	return func(refusal error) {
		explain(readiness.WithCause("the program waits for a newer data format", refusal))
		if time.Since(logged) > olderLogEvery {
			logged = time.Now()
			logger.Warn("the program waits for a newer data format", "error", refusal)
		}
	}
}

// awaitFormat raises the format to that of the program. While it is refused, an older replica leads
// if one can.
func (n *replicaNode) awaitFormat(ctx context.Context, h *raft.Host, reader int) error {
	defer n.door.Explain(nil)
	waits := olderWait(n.server.config.Logger, n.door.Explain)
	for {
		err := host.Raise(ctx, h, reader)
		if err == nil {
			return nil
		} else if !errors.Is(err, host.ErrOlderNode) {
			return fmt.Errorf("raise the data format to %d: %w", reader, err)
		}
		waits(err)
		if h.HandOverToOlder(ctx, reader); !retry.Sleep(ctx, olderPause) {
			return ctx.Err()
		}
	}
}
