//go:build integration

package scenarios

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// stopwatchApp has a loop whose second pass waits for a signal, and ends with a report.
func stopwatchApp(passes ...func(ctx *holdfast.WorkflowContext, wait func() error) (string, error)) *holdfast.App {
	loop := holdfast.NewLoop[string]("stopwatch")
	stop := holdfast.NewSignal[void](loop, "stop")
	holdfast.NewSignal[void](loop, "other")
	edition := func(n int) func(*holdfast.WorkflowContext, *string) (bool, error) {
		return func(ctx *holdfast.WorkflowContext, report *string) (bool, error) {
			if *report == "" {
				*report = ctx.Now().String() // the time of one pass does not bind the next
				return false, nil
			}
			text, err := passes[n-1](ctx, func() error {
				_, err := stop.Receive(ctx).Await(ctx)
				return err
			})
			*report = fmt.Sprintf("edition %d: %s", n, text)
			return true, err
		}
	}
	binding := loop.Handle(edition(len(passes))).Edition(len(passes))
	for n := 1; n < len(passes); n++ {
		binding.Earlier(n, edition(n))
	}
	return holdfast.NewApp("stopwatches", binding)
}

func TestAPassThatHasReadTheTimeKeepsItInADeployment(t *testing.T) {
	measures := func(ctx *holdfast.WorkflowContext, wait func() error) (string, error) {
		began := ctx.Now()
		err := wait()
		return ctx.Now().Sub(began).Round(time.Minute).String(), err
	}
	deployed(t, func(d *deployment) {
		d.deploy(stopwatchApp(measures))
		d.does(`POST workflows/stopwatch/w ""`)
		d.pass(time.Hour)
		d.does("POST workflows/stopwatch/w/signals/other")
		d.deploy(stopwatchApp(measures, measures))
		d.pass(time.Minute)
		d.does("POST workflows/stopwatch/w/signals/stop")
		d.want("GET workflows/stopwatch/w", http.StatusOK, "edition 1: 1h1m0s")
	})
}

func TestAnIdlePassSleepsInFullInItsNewEdition(t *testing.T) {
	waits := func(_ *holdfast.WorkflowContext, wait func() error) (string, error) { return "stopped", wait() }
	sleeps := func(ctx *holdfast.WorkflowContext, _ func() error) (string, error) {
		return "slept", ctx.Sleep(10 * time.Minute)
	}
	deployed(t, func(d *deployment) {
		d.deploy(stopwatchApp(waits))
		d.does(`POST workflows/stopwatch/w ""`)
		d.pass(time.Hour)
		d.does("POST workflows/stopwatch/w/signals/other")
		d.deploy(stopwatchApp(waits, sleeps))
		d.pass(10*time.Minute - time.Second)
		d.want("GET workflows/stopwatch/w", http.StatusOK, `"running"`)
		d.pass(time.Minute)
		d.want("GET workflows/stopwatch/w", http.StatusOK, "edition 2: slept")
	})
}
