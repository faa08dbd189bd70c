//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: an error names the pause before the next attempt, and changes nothing else. Method: an activity
// that always fails, with a policy of three attempts and pauses of a second.

func TestErrorNamesThePauseButAddsNoAttempt(t *testing.T) {
	const pause = 5 * time.Second
	after, plain := holdfast.RetryAfter, errors.New("slow down")
	busy, never := holdfast.NewError("busy", holdfast.Exhausted), holdfast.NewError("never", holdfast.Unavailable)
	for name, c := range map[string]struct {
		err      error
		attempts int
		took     time.Duration
		text     string
	}{
		"above Max":        {after(plain, pause), 3, 2 * pause, "failed: slow down"},
		"below First":      {after(plain, 250*time.Millisecond), 3, 500 * time.Millisecond, "failed: slow down"},
		"declared":         {after(busy.Withf("later"), pause), 3, 2 * pause, "busy: later"},
		"wrapped":          {fmt.Errorf("post: %w", after(plain, pause)), 3, 2 * pause, "failed: post: slow down"},
		"in a declared":    {busy.Withf("%w", after(plain, pause)), 3, 2 * pause, "busy: slow down"},
		"twice":            {after(after(plain, time.Hour), pause), 3, 2 * pause, "failed: slow down"},
		"zero":             {after(plain, 0), 3, 2 * time.Second, "failed: slow down"},
		"negative":         {after(plain, -pause), 3, 2 * time.Second, "failed: slow down"},
		"nil":              {after(nil, pause), 1, 0, "<nil>"},
		"final":            {after(errFirst, pause), 1, 0, "first: first"},
		"in Never":         {after(never, pause), 1, 0, "never: never"},
		"partly in Within": {after(plain, 3*pause), 2, 3 * pause, "failed: slow down"},
		"for ever":         {after(plain, math.MaxInt64), 1, 0, "failed: slow down"},
	} {
		for _, way := range []string{"activity", "intercepted", "local", "step"} {
			t.Run(name+", "+way, func(t *testing.T) {
				attempts, took, err := attemptsOf(t, way, c.err, holdfast.Within(4*pause),
					holdfast.Retry{First: time.Second, Max: time.Second, Attempts: 3, Never: []*holdfast.Error{never}})
				if attempts != c.attempts || took.Truncate(250*time.Millisecond) != c.took || fmt.Sprint(err) != c.text && way != "intercepted" {
					t.Errorf("got %d attempts in %v and %v, want %d in %v and %s", attempts, took, err, c.attempts, c.took, c.text)
				}
			})
		}
	}
}

// attemptsOf runs code that returns an error. A world cannot pause within a turn, so such code runs in a bubble.
func attemptsOf(t *testing.T, way string, failure error, options ...holdfast.ActivityOption) (attempts int, took time.Duration, result error) {
	flow := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("flow")
	code := func(ctx context.Context) (holdfast.Void, error) {
		attempts = holdfast.AttemptFrom(ctx).Number
		return holdfast.None, failure
	}
	if way == "local" {
		options = append(options, holdfast.Local())
	}
	app := holdfast.NewApp("pauses", hopeless.Handle(holdfast.NoInput(code), options...),
		holdfast.Intercept(func(ctx context.Context, _ holdfast.InvocationInfo, next func(context.Context) error) error {
			err := next(ctx)
			if err != nil && way == "intercepted" {
				return fmt.Errorf("intercepted: %w", err)
			}
			return err
		}),
		flow.Handle(func(ctx *holdfast.WorkflowContext, v holdfast.Void) (holdfast.Void, error) {
			if way == "step" {
				v, result = holdfast.Step(ctx, "step", code, options...)
			} else {
				v, result = hopeless.Call(ctx, v)
			}
			return v, nil
		}))
	if way == "local" || way == "step" {
		synctest.Test(t, func(*testing.T) {
			e, began := &workflowtest.Engine{Program: app.Program()}, time.Now()
			e.Start("flow", "a", "null")
			e.Run()
			took = time.Since(began)
		})
		return attempts, took, result
	}
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			began := w.Now()
			_, _ = flow.Call(c, "a", holdfast.None)
			took = w.Now().Sub(began)
		})
	}, holdfasttest.Seeds(1), holdfasttest.InMemory())
	return attempts, took, result
}
