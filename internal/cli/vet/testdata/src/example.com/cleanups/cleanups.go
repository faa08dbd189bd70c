// Package cleanups asks the context for libraries about a cancellation.
package cleanups

import (
	"context"
	"errors"

	"github.com/holdfast-io/holdfast"
)

var Undo holdfast.Activity[int, int]

func blind(ctx *holdfast.WorkflowContext, o order) {
	defer func() {
		if ctx.Context().Err() != nil { // want `^the Context\(\) of a workflow never ends, so this cleanup does not see a cancellation: undo the work in ctx.OnFailure$`
			Undo.Call(ctx, 1)
		}
	}()
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
		select { // want `a select statement`
		case <-ctx.Context().Done(): // want `never ends`
			Undo.Call(ctx, 1)
		default:
		}
		return nil
	})

	library := ctx.Context()
	undo := func() {
		if errors.Is(library.Err(), context.Canceled) { // want `never ends`
			Undo.Call(ctx, 1)
		}
	}
	defer undo()

	defer release(ctx)
	ctx.Cleanup(release)
	ctx.Cleanup(o.release)
	defer generic[int](ctx)
	defer func() { ignore(ctx.Context().Err()) }() //holdfast:allow it is only counted
}

func release(ctx *holdfast.WorkflowContext) error {
	if ctx.Context().Err() == nil { // want `never ends`
		return nil
	}
	Undo.Call(ctx, 1)
	return nil
}

func generic[T any](ctx *holdfast.WorkflowContext) {
	cancelled := ctx.Context().Err() != nil // want `never ends`
	ctx.Log().Info("ended", "cancelled", cancelled)
	if cancelled {
		Undo.Call(ctx, 1)
	}
}

type order struct{}

func (order) release(ctx *holdfast.WorkflowContext) error {
	return undoAfter(ctx, ctx.Context().Err()) // want `never ends`
}

func undoAfter(*holdfast.WorkflowContext, error) error { return nil }

func skipsNoWork(ctx *holdfast.WorkflowContext) {
	defer func() { ctx.Log().Info("ended", "error", ctx.Context().Err()) }()
	defer func() {
		if err := ctx.Context().Err(); err != nil {
			ctx.Log().Warn("ended", "error", err.Error())
		}
	}()
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error { return ctx.Context().Err() })
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
		select { // want `a select statement`
		case <-ctx.Context().Done():
			return ctx.Context().Err()
		default:
		}
		Undo.Call(ctx, 1)
		return nil
	})
	defer guarded(ctx)
	guarded(ctx)
}

func guarded(ctx *holdfast.WorkflowContext) {
	if ctx.Context().Err() != nil {
		return
	}
	Undo.Call(ctx, 1)
}

func harmless(ctx *holdfast.WorkflowContext, given context.Context) error {
	if err := ctx.Context().Err(); err != nil {
		return err
	}
	if given == nil {
		given = ctx.Context()
	}

	defer ignore(ctx.Context().Err())
	defer func() {
		_ = ctx.Context().Value("trace")
		_ = given.Err()
		holdfast.Step(ctx, "undo", func(ctx context.Context) (int, error) { return 0, ctx.Err() })
	}()
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { return ctx.Context().Err() })
	return nil
}

func ignore(error) {}

func activity(ctx context.Context) {
	defer func() { _ = ctx.Err() }()
}

func update(ctx *holdfast.UpdateContext[int]) {
	defer func() { _ = ctx.Context().Err() }()
}
