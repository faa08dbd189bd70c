package server

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// nameOlder replaces the answer of an older member that does not know a request. It returns other errors unchanged.
func (g *gate) nameOlder(ctx context.Context, refusal *msg.Error) *msg.Error {
	if !rollout.IsLacking(refusal) {
		return refusal
	}
	// The request may have used up its time, and its caller should still learn the cause.
	if older := g.members.Admit(context.WithoutCancel(ctx), rollout.NewerRequests); older != nil && older.Code == msg.CodeConflict {
		return older.AsRefusal()
	}
	return refusal
}

// admitReceipts is program.Description.Older.
func (c *connections) admitReceipts(ctx context.Context) *msg.Error {
	return c.members.Admit(ctx, rollout.Receipts)
}

// hasPlainIDs is topic.Config.PlainIDs.
func (c *connections) hasPlainIDs() bool { return c.members.Poll(rollout.HashedIDs) != nil }
