package server

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// termLeaveMax is how long a term may last once its replica closes. It is four times termEndMax, so that only a
// write without a majority is cut. No such write was acknowledged.
const termLeaveMax = 2 * time.Second

// interruptLateTerm ends a term that outlasts ctx by termLeaveMax, because a node cannot close during an append.
// It returns when the term has ended.
func interruptLateTerm(ctx context.Context, h *raft.Host) {
	select {
	case <-ctx.Done():
		retry.Sleep(h.Context(), termLeaveMax)
		h.Interrupt()
	case <-h.Context().Done():
	}
}
