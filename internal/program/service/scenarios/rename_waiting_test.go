//go:build integration

package scenarios

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// kioskApp has a workflow that returns a value from the source which its input names. The first of names is that of its
// signal, and the others are aliases.
func kioskApp[V any](price V, names []string, opts ...holdfast.HandleOption) *holdfast.App {
	var aliases []holdfast.HandleOption
	for _, name := range names[1:] {
		aliases = append(aliases, holdfast.Alias(name))
	}
	kiosk := holdfast.NewWorkflow[string, V]("kiosk", opts...)
	pay := holdfast.NewSignal[V](kiosk, names[0], aliases...)
	offer := holdfast.NewRequest[V, void](kiosk, "offer")
	fetch := holdfast.NewActivity[void, V]("fetch")
	return holdfast.NewApp("kiosks",
		fetch.Handle(func(context.Context, void) (V, error) {
			time.Sleep(time.Second)
			return price, nil
		}),
		kiosk.Handle(func(ctx *holdfast.WorkflowContext, source string) (got V, err error) {
			if source == "activity" {
				return fetch.Call(ctx, void{})
			}
			if err := ctx.Sleep(30 * time.Second); err != nil { // after a longer sleep, a replay would find the field
				return got, err
			}
			if source == "signal" {
				return pay.Receive(ctx).Await(ctx)
			}
			asked, err := offer.Receive(ctx).Await(ctx)
			if err != nil {
				return got, err
			}
			asked.Reply(ctx, void{}, nil)
			return asked.In, nil
		}))
}

// Goal: a renamed field parks a run wherever its value waits, and the value stays whole for the next deployment.
func TestARenamedFieldOfAWaitingValueParksItsRun(t *testing.T) {
	const (
		run    = "POST workflows/kiosk/t"
		start  = run + ` "signal"`
		signal = run + `/signals/pay {"Cents":500}`
		offer  = run + `/requests/offer?wait=1s {"Cents":500}`
		pause  = run + "/pause"
		resume = run + "/resume"
	)
	same, aliased := []string{"pay"}, []string{"settle", "pay"}
	for name, c := range map[string]struct{ before, after, names []string }{
		"early signal":               {[]string{signal}, []string{start}, same},
		"delayed signal":             {[]string{start, run + `/signals/pay?delay=2m {"Cents":500}`}, nil, same},
		"signal to a paused run":     {[]string{start, pause, signal}, []string{resume}, same},
		"waiting signal with alias":  {[]string{start, pause, signal}, []string{resume}, aliased},
		"recorded signal":            {[]string{start, signal}, nil, same},
		"recorded signal with alias": {[]string{start, signal}, nil, aliased},
		"request to a paused run":    {[]string{run + ` "request"`, pause, offer}, []string{resume}, same},
		"recorded request":           {[]string{run + ` "request"`, offer}, nil, same},
		"result for a paused run":    {[]string{run + ` "activity"`, pause}, []string{resume}, same},
	} {
		t.Run(name, func(t *testing.T) {
			for want, remedy := range map[string]*holdfast.App{
				`{"Cents":500}`: kioskApp(withCents{}, c.names),
				`{"Amount":0}`:  kioskApp(withAmount{}, c.names, holdfast.Drops("Cents")),
			} {
				deployed(t, func(d *deployment) {
					d.deploy(kioskApp(withCents{500}, same))
					d.does(c.before...)
					d.pass(2 * time.Second)
					d.deploy(kioskApp(withAmount{}, c.names))
					d.does(c.after...)
					d.pass(3 * time.Minute)
					d.want("GET workflows/kiosk/t", http.StatusOK, `"parked"`, `holdfast.Drops(\"Cents\")`)
					d.deploy(remedy)
					d.pass(3 * time.Minute)
					d.want("GET workflows/kiosk/t", http.StatusOK, `"completed"`, want)
				})
			}
		})
	}
}
