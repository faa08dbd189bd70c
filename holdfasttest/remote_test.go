package holdfasttest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: the apps of a simulation stay apart, as they would in their own processes. Package teams has the laws of the calls.

var (
	farLedgers = holdfast.NewEntity[[]string]("far-ledger")
	farNote    = holdfast.NewUpdate[string, holdfast.Void](farLedgers, "note")
	farNotes   = holdfast.NewRead[holdfast.Void, []string](farLedgers, "notes")
	farJob     = holdfast.NewWorkflow[time.Duration, string]("far-job")
	nearJob    = holdfast.NewWorkflow[time.Duration, string]("near-job")
)

func farApp(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("far", holdfast.Parts(parts),
		farNote.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], text string) error {
			ctx.State = append(ctx.State, text+ctx.Header("tenant"))
			return nil
		})),
		farNotes.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[[]string]) ([]string, error) { return ctx.State, nil })),
		farJob.Handle(func(ctx *holdfast.WorkflowContext, takes time.Duration) (string, error) {
			farNote.Send(ctx, ctx.ID(), "far")
			return "done", ctx.Sleep(takes)
		}))
}

func nearApp(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("near", holdfast.Parts(parts), nearJob.Handle(func(ctx *holdfast.WorkflowContext, takes time.Duration) (string, error) {
		if _, err := farNote.Call(ctx, ctx.ID(), "near"); err != nil {
			return "", err
		}
		return farJob.Call(ctx, ctx.ID(), takes)
	}))
}

func toFar() holdfast.Part {
	return holdfast.Remote("far", holdfast.Dial("http://far.invalid"), farLedgers, farJob)
}

// nearCall returns a test that calls the near workflow with a tenant, and compares the notes.
func nearCall(takes time.Duration, notes ...string) func(*holdfasttest.World) {
	return func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if result, err := nearJob.Call(c, "1", takes, holdfast.Header("tenant", "+t")); result != "done" || err != nil {
				w.Fatalf("got %q and %v, want done", result, err)
			}
		})
		w.Finally("each note is there once", func(s holdfasttest.State) bool {
			got, _ := farNotes.Call(s, "1", holdfast.None)
			return slices.Equal(got, notes)
		})
	}
}

func TestRemoteCallsTakeEffectOnceUnderAllFaults(t *testing.T) {
	app, far := nearApp(toFar()), holdfasttest.Remotes(farApp())
	holdfasttest.Run(t, app, nearCall(time.Second, "near", "far"), far, holdfasttest.AllFaults(), holdfasttest.Faults(holdfasttest.GracefulStop))
	holdfasttest.Run(t, app, nearCall(time.Second, "near", "far"), far, holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(5))
}

func TestWorldComesToRestWhileARemoteChildSleepsForAYear(t *testing.T) {
	holdfasttest.Run(t, nearApp(toFar()), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := nearJob.Submit(c, "1", 365*24*time.Hour); err != nil {
				w.Fatalf("submit: %v", err)
			}
			w.Sleep(c, 300*24*time.Hour)
		})
		w.Finally("the child has begun", func(s holdfasttest.State) bool {
			got, _ := farNotes.Call(s, "1", holdfast.None)
			return len(got) == 2
		})
	}, holdfasttest.Remotes(farApp()), holdfasttest.Seeds(4))
}

func TestEachSimulatedAppCarriesItsOwnHeaders(t *testing.T) {
	tenant, seeds := holdfast.Carry("tenant"), holdfasttest.Seeds(1)
	holdfasttest.Run(t, nearApp(toFar(), tenant), nearCall(0, "near+t", "far+t"), holdfasttest.Remotes(farApp(tenant)), seeds)
	holdfasttest.Run(t, nearApp(toFar(), tenant), nearCall(0, "near+t", "far"), holdfasttest.Remotes(farApp()), seeds)
	holdfasttest.Run(t, nearApp(toFar()), nearCall(0, "near", "far"), holdfasttest.Remotes(farApp(tenant)), seeds)
}

func TestEachSimulatedAppHasItsOwnInterceptors(t *testing.T) {
	seen := map[string]bool{}
	notes := func(app string) holdfast.Part {
		return holdfast.Intercept(func(ctx context.Context, info holdfast.InvocationInfo, next func(context.Context) error) error {
			seen[app+" "+info.Target.Kind] = true
			return next(ctx)
		})
	}
	holdfasttest.Run(t, nearApp(toFar(), notes("near")), nearCall(0, "near", "far"), holdfasttest.Remotes(farApp(notes("far"))), holdfasttest.Seeds(1))
	if len(seen) != 1 || !seen["far far-ledger"] {
		t.Errorf("the interceptors have seen %v, want only the far one, for its ledger", seen)
	}
}

func TestSimulationFailsWithoutTheAppOrTheRemote(t *testing.T) {
	for want, got := range map[string]*recorder{
		"nothing serves far-ledger of application far": recorded(t, nearApp(toFar()), nearCall(0)),
		"kind far-ledger is not bound in app near":     recorded(t, nearApp(), nearCall(0), holdfasttest.Remotes(farApp()), holdfasttest.Seeds(1)),
	} {
		if !strings.Contains(got.failure, want) {
			t.Errorf("got the failure %q, want one with %q", got.failure, want)
		}
	}
}

func TestValidateReportsTheMistakesOfARemote(t *testing.T) {
	c := holdfast.Dial("http://far.invalid")
	reserved := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("remote.job").Handle(holdfast.Plain(func(*holdfast.WorkflowContext) error { return nil }))
	if err := nearApp(reserved).Validate(); err != nil {
		t.Errorf("an app without Remote: %v", err)
	}

	for want, parts := range map[string]holdfast.Parts{
		"the name is empty":                    {holdfast.Remote("", c, farJob)},
		"the name has a dot":                   {holdfast.Remote("far.away", c, farJob)},
		"choose a shorter name":                {holdfast.Remote(strings.Repeat("f", 120), c, farJob)},
		"has no client":                        {holdfast.Remote("far", nil, farJob)},
		"has no kinds":                         {holdfast.Remote("far", c)},
		"kind 2 is not declared":               {holdfast.Remote("far", c, farJob, nil)},
		"kind 1 is not declared":               {holdfast.Remote("far", c, holdfast.Workflow[int, int]{})},
		"near-job is also bound in this app":   {holdfast.Remote("far", c, nearJob)},
		`far-job is also in Remote "far"`:      {toFar(), holdfast.Remote("farther", c, farJob)},
		`Remote "far" is declared twice`:       {holdfast.Remote("far", c, farJob), holdfast.Remote("far", c, farLedgers)},
		"an app with Remote reserves the pref": {toFar(), reserved},
	} {
		if err := nearApp(parts).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
