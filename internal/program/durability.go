package program

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Durability lets a turn wait for the log. A turn may run before the record that begins its run is durable.
type Durability interface {
	// AwaitRun returns nil when that record is durable, and an error when the log has failed or ctx has ended.
	// Run 0 stands for all records that the workflow has now.
	AwaitRun(ctx context.Context, workflow msg.Ref, run msg.Index) error

	// HasEnded reports whether a run is known to have ended, or to have been replaced.
	HasEnded(ctx context.Context, workflow msg.Ref, run msg.Index) bool
}

type durabilityKey struct{}

// WithDurability returns a context with a Durability, which may be nil, for Turn.
func WithDurability(ctx context.Context, d Durability) context.Context {
	return context.WithValue(ctx, durabilityKey{}, d)
}

// AwaitRun calls the Durability of a context, if it has one.
func AwaitRun(ctx context.Context, workflow msg.Ref, run msg.Index) error {
	if d, ok := ctx.Value(durabilityKey{}).(Durability); ok {
		return d.AwaitRun(ctx, workflow, run)
	}
	return nil
}

// AwaitJournal is AwaitRun for all earlier turns of a workflow.
func AwaitJournal(ctx context.Context, workflow msg.Ref) error { return AwaitRun(ctx, workflow, 0) }

// HasEnded calls the Durability of a context, if it has one.
func HasEnded(ctx context.Context, workflow msg.Ref, run msg.Index) bool {
	d, ok := ctx.Value(durabilityKey{}).(Durability)
	return ok && d.HasEnded(ctx, workflow, run)
}
