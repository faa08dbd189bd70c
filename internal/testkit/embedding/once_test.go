//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// report is a test whose failure is expected.
type report struct {
	testing.TB
	text    strings.Builder
	failed  bool
	cleanup func()
}

func (r *report) Failed() bool     { return r.failed }
func (r *report) Cleanup(f func()) { r.cleanup = f }
func (r *report) Log(args ...any)  { fmt.Fprintln(&r.text, args...) }

func (r *report) Fatal(args ...any) {
	r.Log(args...)
	r.failed = true
	runtime.Goexit()
}

// reportOf returns the output of a unit test.
func reportOf(t *testing.T, app *holdfast.App, test func(testing.TB, *holdfast.ClientContext), opts ...holdfasttest.Option) string {
	r := &report{TB: t, cleanup: func() {}}
	var running sync.WaitGroup
	running.Go(func() {
		holdfasttest.Once(r, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) { test(r, c) }, opts...)
	})
	running.Wait()
	r.cleanup()
	return r.text.String()
}

func TestFailedUnitTestRunsOnceAndPrintsItsSteps(t *testing.T) {
	executions := 0
	got := reportOf(t, appOf(callsWork, failsAloud(2)), func(t testing.TB, c *holdfast.ClientContext) {
		executions++
		t.Fatal(errorOf(job.Call(c, "1", "")))
	})
	equal(t, executions, 1)
	matches(t, got, "^level=INFO msg=dialling kind=job key=1", `job/1 has returned: .*\n +1 activity work: error failed: the bank is closed`)
}

func TestUnitTestNamesTheCauseOfAnEndlessWait(t *testing.T) {
	waits := func(_ testing.TB, c *holdfast.ClientContext) { must(job.Call(c, "1", "")) }
	declines := work.Handle(func(context.Context, string) (string, error) { return "", errors.New("card declined") })
	got := reportOf(t, appOf(callsWork, failsAloud(0)), waits, holdfasttest.Fakes(declines))
	matches(t, got, `^card declined: activity work of job/1 has failed \d+ times\nplain errors and panics are retried`)
	lacks(t, got, "wait longer")
	got = reportOf(t, appOf(panicsAtError(), failsAloud(1)), waits)
	matches(t, got, "job/1 is parked: .*"+thisFile)
	lacks(t, got, "the last fault")
}

func TestUnitTestMayLeaveAFailingRunOpen(t *testing.T) {
	holdfasttest.Once(t, appOf(callsWork, failsAloud(0)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		must(job.Submit(c, "1", ""))
		w.Sleep(c, time.Second)
	})
}

func TestUnitTestRefusesOptionsForManyWorlds(t *testing.T) {
	app := appOf(showsTenant)
	for _, option := range []holdfasttest.Option{holdfasttest.AllFaults(), holdfasttest.Seeds(1), holdfasttest.CrashEverywhere(), holdfasttest.Upgrades(app)} {
		matches(t, reportOf(t, app, nil, option), "use Run")
	}
}

func TestFakeWorkflowKeepsTheLocksOfTheRealOne(t *testing.T) {
	locks := func(string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref("a")} }
	real := child.Handle(func(flow, string) (string, error) { return "", errClosed }).Locks(locks)
	fakes := holdfasttest.Fakes(
		work.Handle(func(ctx context.Context, _ string) (string, error) { return tenantOf(ctx), nil }),
		child.Handle(func(ctx flow, in string) (string, error) {
			matches(t, fmt.Sprint(touch.Call(ctx, "b", "")), "works under locks")
			return work.Call(ctx, in)
		}))
	holdfasttest.Once(t, appOf(showsTenant, real, failsAloud(1)), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		equal(t, must(child.Call(c, "1", "", tenant("acme"))), "acme")
	}, fakes)
}

func TestActivityContextsAreAttemptsOfOneActivity(t *testing.T) {
	holdfasttest.Once(t, appOf(touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
		ctx.State += tenantOf(ctx.Context())
		return ctx.State, nil
	})), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		first := holdfasttest.ActivityContext(holdfast.WithHeader(c, "tenant", "x"))
		equal(t, must(touch.Call(holdfast.ClientFrom(first), "a", "")), "x")
		is(t, holdfast.Heartbeat(first, 7), nil)
		third := holdfasttest.ActivityContext(holdfasttest.ActivityContext(first))
		equal(t, must(touch.Call(holdfast.ClientFrom(third), "a", "")), "x")
		equal(t, holdfast.AttemptFrom(third).Number, 3)
		equal(t, holdfast.AttemptFrom(third).ID, holdfast.AttemptFrom(first).ID)
		equal(t, fmt.Sprint(holdfast.HeartbeatDetail[int](third)), "7 true")
		equal(t, must(touch.Call(holdfast.ClientFrom(holdfasttest.ActivityContext(c)), "a", "", tenant("y"))), "xy")
	})
}
