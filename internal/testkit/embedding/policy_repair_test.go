//go:build integration

package embedding

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: under each policy, the repair of a child and then of its parent does the child's work once.

// payroll has a child that pays after a pause, and fails until it is mended. The input of its parent has the policy,
// the pause and the number of calls. The workflow job calls that parent.
type payroll struct {
	paid           tally
	mended, bypass atomic.Bool // with bypass, the parent calls no child
}

func (y *payroll) app() *holdfast.App {
	return appOf(
		work.Handle(func(_ context.Context, id string) (string, error) {
			if !y.mended.Load() {
				return "", errDeclined
			}
			return fmt.Sprint(y.paid.add(id)), nil
		}),
		child.Handle(func(ctx flow, pause string) (string, error) {
			number, err := work.Call(ctx, ctx.ID())
			if err != nil {
				return "", err
			}
			return number, ctx.Sleep(must(time.ParseDuration(pause)))
		}),
		parent.Handle(func(ctx flow, in string) (number string, err error) {
			words := strings.Fields(in)
			for calls := words[2]; calls != "" && err == nil && !y.bypass.Load(); calls = calls[1:] {
				number, err = child.Call(ctx, ctx.ID(), words[1], holdfast.OnConflict(holdfast.ConflictPolicy(words[0])))
			}
			return number, err
		}),
		job.Handle(func(ctx flow, in string) (string, error) { return parent.Call(ctx, ctx.ID(), in, rejectIfOpen) }))
}

var forcedRepair = holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}

func TestRepairOfAChildAndItsParentsPaysOnce(t *testing.T) {
	repairs := map[string]func(t *testing.T, r *rig){
		"each in turn": func(t *testing.T, r *rig) {
			is(t, child.RestartFrom(r.c, "1", holdfast.FailedStep), nil)
			time.Sleep(time.Second)
			is(t, parent.RestartWith(r.c, "1", forcedRepair), nil)
			time.Sleep(time.Second)
			is(t, job.RestartWith(r.c, "1", forcedRepair), nil)
		},
		"not the one between": func(t *testing.T, r *rig) {
			is(t, child.RestartFrom(r.c, "1", holdfast.FailedStep), nil)
			time.Sleep(time.Second)
			is(t, job.Restart(r.c, "1"), nil)
		},
		"only the first": func(t *testing.T, r *rig) { is(t, job.RestartWith(r.c, "1", forcedRepair), nil) },
		"in bulk": func(t *testing.T, r *rig) {
			matches(t, r.send("POST /v1/bulk/workflows/restart?is=failed&from=failed&force=true&until=0s", ""), `^200 .*"done":3`)
		},
	}
	for name, repair := range repairs {
		for _, in := range []string{"reject_if_open 0s x", "reject_if_open 1m x", "renew_if_failed 0s x", "renew_if_failed 1m x"} {
			t.Run(name+" "+in, func(t *testing.T) {
				inBubble(t, func(t *testing.T, r *rig) {
					var y payroll
					is(t, errorOf(job.Call(r.start(y.app()).c, "1", in)), errDeclined)
					y.mended.Store(true)

					repair(t, r)
					equal(t, codeOf(job.Result(r.c, "1")), "1")
					time.Sleep(time.Hour)
					equal(t, y.paid.of("1"), 1)
				})
			})
		}
	}
}

func TestOnlyTheRepeatedCallGetsARepairedChild(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var y payroll
		r.start(y.app())
		inputs := map[string]string{"twice": "reject_if_open 0s xx", "again": "reject_if_open 0s x", "later": "reject_if_open 0s x"}
		for id, in := range inputs {
			is(t, errorOf(parent.Call(r.c, id, in)), errDeclined)
		}
		y.mended.Store(true)
		for id := range inputs {
			is(t, child.RestartFrom(r.c, id, holdfast.FailedStep), nil)
			must(child.Result(r.c, id))
		}

		matches(t, r.send("POST /v1/workflows/parent/twice/restart?from=failed&force=true&dry_run=true", ""), `^200 .*"decision":"keep"`)
		is(t, parent.RestartWith(r.c, "twice", forcedRepair), nil)
		equal(t, codeOf(parent.Result(r.c, "twice")), "2")

		// After its call has succeeded, a restart repeats the child as its policy says.
		for _, want := range []string{"1", "2"} {
			is(t, parent.RestartWith(r.c, "again", holdfast.RestartOptions{Force: true}), nil)
			equal(t, codeOf(parent.Result(r.c, "again")), want)
		}

		y.bypass.Store(true)
		is(t, parent.Restart(r.c, "later"), nil)
		must(parent.Result(r.c, "later"))
		y.bypass.Store(false)
		equal(t, codeOf(parent.Call(r.c, "later", inputs["later"], renew)), "2")
	})
}

func TestRepairedChildIsFoundOnceUnderFaults(t *testing.T) {
	app := appOf(
		touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
			ctx.State += "x"
			return ctx.State, nil
		}),
		child.Handle(func(ctx flow, _ string) (string, error) {
			marks, err := touch.Call(ctx, "runs", "")
			if err != nil || marks == "x" {
				return "", errDeclined
			}
			return marks, ctx.Sleep(100 * time.Millisecond)
		}),
		parent.Handle(func(ctx flow, _ string) (string, error) {
			first, err := child.Call(ctx, "1", "", rejectIfOpen)
			if err != nil {
				return "", err
			}
			second, err := child.Call(ctx, "1", "", rejectIfOpen)
			return first + " " + second, err
		}))
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			is(t, errorOf(parent.Call(c, "1", "")), errDeclined)
			is(t, child.RestartWith(c, "1", holdfast.RestartOptions{Force: true}), nil)
			is(t, parent.RestartWith(c, "1", forcedRepair), nil)
			if got := codeOf(parent.Result(c, "1")); got != "xx xxx" {
				w.Fatalf("got %s, want the results of the runs 2 and 3", got)
			}
		})
	}
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults())
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults(), holdfasttest.Nodes(2), holdfasttest.Seeds(5))
}
