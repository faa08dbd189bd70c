//go:build integration

package conformance

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast"
)

// The Go application beside the services.
var (
	total  = holdfast.NewEntity[int]("total")
	add    = holdfast.NewUpdate[int, int](total, "add")
	notify = holdfast.NewUpdate[json.RawMessage, int](total, "notify")

	relay    = holdfast.NewWorkflow[[]json.RawMessage, []json.RawMessage]("relay")
	tour     = holdfast.NewWorkflow[json.RawMessage, []json.RawMessage]("tour")
	approval = holdfast.NewWorkflow[int, int]("approval")
	approved = holdfast.NewSignal[int](approval, "approved")

	plainRun     = holdfast.NewService[json.RawMessage, json.RawMessage]("Plain", "run")
	objectRun    = holdfast.NewObjectHandler[json.RawMessage, json.RawMessage]("Object", "run")
	objectShared = holdfast.NewSharedHandler[json.RawMessage, json.RawMessage]("Object", "shared")
	flowRun      = holdfast.NewServiceWorkflow[json.RawMessage, json.RawMessage]("Flow", "run")

	errNegative = holdfast.NewError("negative", holdfast.Conflict)
)

func newApp() *holdfast.App {
	return holdfast.NewApp("conformance",
		add.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			if n < 0 {
				return 0, errNegative
			}
			ctx.State += n
			return ctx.State, nil
		}),
		notify.Handle(func(ctx *holdfast.UpdateContext[int], script json.RawMessage) (int, error) {
			plainRun.Send(ctx, script)
			return ctx.State, nil
		}),
		relay.Handle(func(ctx *holdfast.WorkflowContext, scripts []json.RawMessage) (results []json.RawMessage, err error) {
			for _, script := range scripts {
				result, err := objectRun.Call(ctx, ctx.ID(), script)
				if err != nil {
					return nil, err
				}
				results = append(results, result)
			}
			return results, nil
		}),
		tour.Handle(func(ctx *holdfast.WorkflowContext, script json.RawMessage) ([]json.RawMessage, error) {
			return holdfast.All(ctx, plainRun.Start(ctx, script), objectShared.Start(ctx, ctx.ID(), script), flowRun.Start(ctx, ctx.ID(), script))
		}),
		approval.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return approved.Receive(ctx).Await(ctx) }),
	)
}
