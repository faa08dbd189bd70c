// Package mirror copies a table in parts, and then follows its changes. It imports only public packages, so you can
// copy it and implement [Database] for your own systems. See docs/guide/how-to/pipelines.md.
//
// Invariants, also after crashes:
//
//  1. Once the source stops changing, the target gets exactly its rows, provided that it was empty at the start.
//  2. A run copies at most [Width] parts at once, and never repeats a part whose success is recorded.
//  3. No row passes through a workflow.
//  4. The slot is dropped after its reader has returned, unless that takes more than 30 seconds.
package mirror

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The ID of a mirror is the name of its table. Stop ends it once the table is copied, and a cancellation at any time.
var (
	Mirror   = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("mirror")
	Stop     = holdfast.NewSignal[holdfast.Void](Mirror, "stop")
	OpenSlot = holdfast.NewActivity[string, Slot]("open-slot")
	DropSlot = holdfast.NewActivity[string, holdfast.Void]("drop-slot")
)

// App returns the application.
func App(db Database) *holdfast.App {
	a := activities{db}
	return holdfast.NewApp("mirror",
		Mirror.Handle(mirror),
		Backfill.Handle(backfill),
		Copy.Handle(copyParts),
		OpenSlot.Handle(db.OpenSlot, holdfast.Timeout(time.Minute)),
		DropSlot.Handle(a.dropSlot, holdfast.Timeout(time.Minute)),
		CopyPart.Handle(a.copyPart, holdfast.Timeout(time.Minute), holdfast.Retry{Attempts: 5}),
		Follow.Handle(a.follow, holdfast.HeartbeatTimeout(time.Minute)),
	)
}

// mirror opens the slot before the copy, so that the follower also gets the changes that are made during it.
func mirror(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
		_, err := DropSlot.Call(ctx, ctx.ID())
		return err
	})
	slot, err := OpenSlot.Call(ctx, ctx.ID())
	if err != nil {
		return holdfast.None, err
	}
	if _, err := Backfill.Call(ctx, "", Backlog{Parts: split(slot)}); err != nil {
		return holdfast.None, err
	}
	scope, stop := ctx.WithCancel()
	defer stop()
	follower := Follow.Start(scope, slot)
	first, err := holdfast.Select(ctx, follower, Stop.Receive(ctx))
	if first == follower {
		return follower.Await(ctx)
	}
	return holdfast.None, err
}

type activities struct{ db Database }

func (a activities) dropSlot(ctx context.Context, table string) (holdfast.Void, error) {
	return holdfast.None, a.db.DropSlot(ctx, table)
}
