//go:build integration

package consoletest

import (
	"context"
	"errors"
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

// Panic has a run that is parked after a panic.
func (scenes) Panic(t *testing.T) scene {
	s := serve(t, withPayouts, trustsProxy)
	must(payouts.Submit(s.client, "p", 500, holdfast.Header("request-id", "request-7")))
	s.until("/ui/workflows/payout/p", "Parked")
	return scene{"server": s.behindProxy()}
}
