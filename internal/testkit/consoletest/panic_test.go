//go:build integration

package consoletest

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

var payouts = holdfast.NewWorkflow[int, string]("payout")

// withPayouts adds a workflow that panics when its activity has given up.
func withPayouts(c *server.Config) {
	wire := holdfast.NewActivity[int, *string]("wire")
	c.App = holdfast.NewApp("shop", c.App, holdfast.Carry("request-id"),
		wire.Handle(func(ctx context.Context, _ int) (*string, error) {
			holdfast.LogFrom(ctx).Info("dialling", "bank", hostile, "route", strings.Repeat("x", 300))
			return nil, errors.New("the bank is closed")
		}, holdfast.Retry{Attempts: 3}),
		payouts.Handle(func(ctx *holdfast.WorkflowContext, cents int) (string, error) {
			receipt, _ := wire.Call(ctx, cents)
			return *receipt, nil
		}))
}

func TestPanicIsExplainedInABrowser(t *testing.T) {
	if !*browser {
		t.Skip("needs Chromium and Node: -browser runs it, as .ci/run does")
	}
	s := serve(t, withPayouts, trustsProxy)
	must(payouts.Submit(s.client, "p", 500, holdfast.Header("request-id", "request-7")))
	s.until("/ui/workflows/payout/p", "Parked")
	script := exec.CommandContext(t.Context(), "node", "testdata/browser/test.js", s.behindProxy(), must(exec.LookPath("chromium")), "panic")
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
