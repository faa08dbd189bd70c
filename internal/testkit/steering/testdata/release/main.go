// Command release is a part of the app of package steering. It is compiled within the last release.
package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

type job struct{ Connector string }

var (
	syncJob     = holdfast.NewWorkflow[job, holdfast.Void]("sync")
	finish      = holdfast.NewSignal[holdfast.Void](syncJob, "finish")
	_           = holdfast.NewDerivedAttribute(syncJob, "connector", func(j job) string { return j.Connector })
	nap         = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("nap")
	hold        = holdfast.NewWorkflow[struct{ Pooled bool }, holdfast.Void]("hold")
	blockPooled = holdfast.NewActivity[holdfast.Void, holdfast.Void]("block-pooled")
	visit       = holdfast.NewWorkflow[string, string]("visit")
	locate      = holdfast.NewActivity[holdfast.Void, string]("locate")
)

func main() {
	server.Main(holdfast.NewApp("steering",
		syncJob.Handle(func(ctx *holdfast.WorkflowContext, _ job) (holdfast.Void, error) {
			return finish.Receive(ctx).Await(ctx)
		}).Schedule("code", holdfast.Every(1000*time.Hour), job{Connector: "declared"}),
		nap.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
			return holdfast.None, ctx.Sleep(20 * time.Millisecond)
		}),
		hold.Handle(func(ctx *holdfast.WorkflowContext, _ struct{ Pooled bool }) (holdfast.Void, error) {
			return blockPooled.Call(ctx, holdfast.None)
		}),
		visit.Handle(func(ctx *holdfast.WorkflowContext, place string) (string, error) {
			return locate.Call(ctx, holdfast.None, holdfast.Pool(place))
		}),
		locate.Handle(func(context.Context, holdfast.Void) (string, error) { return "the release", nil }, holdfast.Pool("movers")),
		blockPooled.Handle(func(ctx context.Context, _ holdfast.Void) (holdfast.Void, error) {
			slog.Info("the attempt has begun")
			<-ctx.Done()
			slog.Info("the attempt has ended")
			return holdfast.None, ctx.Err()
		}, holdfast.Pool("movers"))))
}
