//go:build integration

package consoletest

import (
	"net/url"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

func TestRunShowsLabelsAsTextAndStoppedStepsAsCancelled(t *testing.T) {
	t.Parallel()
	refund := holdfast.NewWorkflow[string, bool]("refund")
	app := holdfast.NewApp("refunds", refund.Handle(func(ctx *holdfast.WorkflowContext, label string) (bool, error) {
		scope, stop := ctx.WithCancel()
		scope.Timer(time.Hour)
		stop()
		return holdfast.NewPromise[bool](ctx.WithLabel(label)).Await(ctx)
	}))
	s := serve(t, query.SQL(), func(c *server.Config) { c.App = app })
	must(refund.Submit(s.client, "r", "Refund <b>40</b> EUR"))
	s.until("/ui/workflows/refund/r", "waits for an answer").has("an answer to Refund <b>40</b> EUR").has("cancelled").has("stop of step 1")
	s.open("/ui/query.csv?sql=" + url.QueryEscape("SELECT kind, status FROM steps ORDER BY number")).has("timer,cancelled cancel,completed promise,pending")
	for _, table := range []string{"steps", "promises"} {
		s.open("/ui/query?sql=" + url.QueryEscape("SELECT label FROM "+table)).has("Refund <b>40</b> EUR")
	}
}
