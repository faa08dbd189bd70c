package server

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// olderPause is the time between two looks of a leader at the formats of the members.
	olderPause = 500 * time.Millisecond
	// olderLogEvery is the time between two lines in the log about a wait for older nodes.
	olderLogEvery = 10 * time.Second
	// formatsAskEvery is the time after which a replica learns the release of a member that is new or has returned.
	formatsAskEvery = 5 * time.Second
)

// keepAskingFormats lets a replica know the release of each member before that one is lost.
func keepAskingFormats(ctx context.Context, r *raft.Replica) {
	r.AskFormats(ctx, msg.FormatNewest)
	for retry.Sleep(ctx, formatsAskEvery) {
		r.AskFormats(ctx, msg.FormatNewest)
	}
}

// olderWait returns a function that shows, in the log and to explain, why a server that needs a newer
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

// awaitFormat returns when all members know the oldest format in which a node serves. The node raises the data to it
// only after the conversion and the check of the program, so a failed start leaves the format alone.
func (n *replicaNode) awaitFormat(ctx context.Context, h *raft.Host) error {
	defer n.door.Explain(nil)
	waits := olderWait(n.server.config.Logger, n.door.Explain)
	for {
		err := h.CheckRaise(ctx, msg.FormatServedMin)
		if !errors.Is(err, host.ErrOlderNode) {
			return err
		}

		waits(err)
		if !retry.Sleep(ctx, olderPause) {
			return ctx.Err()
		}
	}
}
