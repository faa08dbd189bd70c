//go:build integration

package scenarios

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// quoteApp has a workflow that gets a value from a source, and returns its amount after an hour.
func quoteApp[V any](source string, value V, amount func(V) int, opts ...holdfast.HandleOption) *holdfast.App {
	local := holdfast.NewActivity[void, V]("price")
	quote := holdfast.NewWorkflow[void, int]("quote", opts...)
	return holdfast.NewApp("quotes",
		local.Handle(func(context.Context, void) (V, error) { return value, nil }, holdfast.Local()),
		quote.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int, error) {
			var got V
			var err error
			switch source {
			case "step":
				got, err = holdfast.Step(ctx, "ask", func(context.Context) (V, error) { return value, nil })
			case "local activity":
				got, err = local.Call(ctx, void{})
			default:
				got, err = holdfast.NewPromise[V](ctx).Await(ctx)
			}
			if err != nil {
				return 0, err
			}
			return amount(got), ctx.Sleep(time.Hour)
		}))
}

func TestARenamedFieldOfALocalResultOrAPromiseIsNeverReadAsZero(t *testing.T) {
	type withNote struct {
		Cents int
		Note  string
	}
	type onlyOptional struct {
		Amount int `json:",omitempty"`
	}
	quote := holdfast.NewWorkflow[void, int]("quote")
	for _, source := range []string{"step", "local activity", "promise"} {
		first := quoteApp(source, withCents{500}, func(v withCents) int { return v.Cents })
		optional := quoteApp(source, onlyOptional{}, func(v onlyOptional) int { return v.Amount })
		remedies := map[int]*holdfast.App{
			500: quoteApp(source, withNote{}, func(v withNote) int { return v.Cents }),
			0:   quoteApp(source, withAmount{}, func(v withAmount) int { return v.Amount }, holdfast.Drops("Cents")),
		}
		for want, remedy := range remedies {
			deployed(t, func(d *deployment) {
				d.deploy(first)
				d.startQuote(quote)
				d.deploy(optional)
				d.pass(2 * time.Hour)
				if got, err := quote.Status(d.client(), "q"); err != nil || !strings.Contains(got.Parked, `holdfast.Drops("Cents")`) {
					t.Fatalf("%s: got %+v, %v; want a run that is parked for its field", source, got, err)
				}
				d.deploy(remedy)
				if got, err := quote.Result(d.client(), "q"); got != want || err != nil {
					t.Errorf("%s: got %d, %v; want %d", source, got, err, want)
				}
			})
		}
	}
}

// startQuote starts the run of quoteApp, and answers its promise if it has one.
func (d *deployment) startQuote(quote holdfast.Workflow[void, int]) {
	d.t.Helper()
	if _, err := quote.Submit(d.client(), "q", void{}); err != nil {
		d.t.Fatal(err)
	}
	d.pass(time.Second)
	status, err := quote.Status(d.client(), "q")
	if err != nil {
		d.t.Fatal(err)
	}
	if id := status.Pending[0].Promise; id != "" {
		if err := (holdfast.PromiseRef[withCents]{ID: id}).Resolve(d.client(), withCents{500}); err != nil {
			d.t.Fatal(err)
		}
	}
	d.pass(time.Second)
}
