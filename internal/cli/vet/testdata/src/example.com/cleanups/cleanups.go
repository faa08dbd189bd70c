// Package cleanups asks the context for libraries about a cancellation.
package cleanups

import (
	"context"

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
		_ = ctx.Context().Done() // want `never ends`
		return nil
	})

	library := ctx.Context()
	undo := func() { _ = library.Err() } // want `never ends`
	defer undo()

	defer release(ctx)
	ctx.Cleanup(release)
	ctx.Cleanup(o.release)
	defer generic[int](ctx)
	defer func() { _ = ctx.Context().Err() }() //holdfast:allow it is only logged
}

func release(ctx *holdfast.WorkflowContext) error { return ctx.Context().Err() } // want `never ends`

func generic[T any](ctx *holdfast.WorkflowContext) error { return ctx.Context().Err() } // want `never ends`

type order struct{}

func (order) release(ctx *holdfast.WorkflowContext) error { return ctx.Context().Err() } // want `never ends`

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
