//go:build integration

package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: conditions, and the waits of stopped scopes, give the same results in each execution.
// Method: each function runs once in memory, and once with a new execution for each turn.

func wantInEachExecution(t *testing.T, want string, fn scopedFunction, words ...string) {
	t.Helper()
	hotAndCold(t, holdfast.Parts{scopedFlow.Handle(fn)}, func(t *testing.T, e *workflowtest.Engine) *workflowtest.Instance {
		i := e.Start("scoped", "x", "")
		for _, word := range words {
			e.Signal(i, "word", `"`+word+`"`)
		}
		e.Run()
		completed(t, i, `"`+want+`"`)
		return i
	})
}

func TestConditionsMakeASemaphoreThatServesInOrder(t *testing.T) {
	wantInEachExecution(t, "0 at 0s, 1 at 0s, 2 at 1s, 3 at 1s, 4 at 2s", func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		var entered []string
		began, running, left := ctx.Now(), 0, 5
		for n := range left {
			holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
				if _, err := holdfast.When(ctx, func() bool { return running < 2 }).Await(ctx); err != nil {
					return holdfast.None, err
				}
				entered = append(entered, fmt.Sprint(n, " at ", ctx.Now().Sub(began)))
				running++
				err := ctx.Sleep(time.Second)
				running--
				left--
				return holdfast.None, err
			})
		}
		_, err := holdfast.When(ctx, func() bool { return left == 0 }).Await(ctx)
		return strings.Join(entered, ", "), err
	})
}

func TestReadyDoesNotWait(t *testing.T) {
	wantInEachExecution(t, "false false true true true a false", func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		open := false
		timer, condition := ctx.Timer(time.Second), holdfast.When(ctx, func() bool { return open })
		before := fmt.Sprint(timer.Ready(ctx), condition.Ready(ctx))
		err := ctx.Sleep(time.Minute)
		open = true
		word := scopedWord.Receive(ctx)
		after := fmt.Sprint(timer.Ready(ctx), condition.Ready(ctx), word.Ready(ctx))
		further := scopedWord.Receive(ctx).Ready(ctx)
		return fmt.Sprint(before, " ", after, " ", textOrCode(word.Await(ctx)), " ", further), err
	}, "a")
}

func TestTimeoutEndsTheWaitForACondition(t *testing.T) {
	wantInEachExecution(t, "deadline_exceeded deadline_exceeded", func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		never := func() bool { return false }
		first, _ := ctx.WithTimeout(time.Second)
		second, _ := ctx.WithTimeout(time.Minute)
		return textOrCode(holdfast.When(ctx, never).Await(first)) + " " + textOrCode(holdfast.When(second, never).Await(ctx)), nil
	})
}

func TestStoppedTimerDoesNotLookAsIfItHadFired(t *testing.T) {
	wantInEachExecution(t, "deadline_exceeded deadline_exceeded deadline_exceeded", func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		scope, _ := ctx.WithTimeout(time.Second)
		running := textOrCode(holdfast.Select(scope, scope.Timer(time.Hour)))
		refused := textOrCode(holdfast.Select(scope, scope.Timer(time.Hour)))
		past, _ := ctx.WithTimeout(-time.Second)
		return running + " " + refused + " " + textOrCode("", past.Sleep(time.Second)), nil
	})
}

func TestStoppedScopeLeavesSignalsUnlessTheyCameBeforeItsTimeout(t *testing.T) {
	wantInEachExecution(t, "cancelled a b deadline_exceeded", func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		stopped, stop := ctx.WithCancel()
		expired, _ := ctx.WithTimeout(time.Second)
		err := ctx.Sleep(time.Minute)
		stop()
		var got []string
		for _, scope := range []*holdfast.WorkflowContext{stopped, expired, ctx, expired} {
			got = append(got, textOrCode(scopedWord.Receive(scope).Await(scope)))
		}
		return strings.Join(got, " "), err
	}, "a", "b")
}

func TestScopeThatEndsNoStepRecordsNothing(t *testing.T) {
	e := twin(t, false, scopedFlow.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		scope, stop := ctx.WithCancel()
		defer stop()
		if _, err := holdfast.When(scope, func() bool { return true }).Await(scope); err != nil {
			return "", err
		}
		return "done", scope.WithoutCancel().Sleep(time.Second)
	}))
	i := e.Start("scoped", "x", "")
	e.Run()
	completed(t, i, `"done"`)
	if steps := i.Journal.Steps(); len(steps) != 1 {
		t.Errorf("got the steps %q, want only the timer", steps)
	}
}

func TestMistakeInAConditionParksItsRun(t *testing.T) {
	for want, holds := range map[string]func(*holdfast.WorkflowContext) bool{
		"used inside of a condition": func(ctx *holdfast.WorkflowContext) bool { return ctx.Now().IsZero() },
		"panic in workflow":          func(*holdfast.WorkflowContext) bool { panic("a bug") },
		"is stuck":                   func(*holdfast.WorkflowContext) bool { return false },
	} {
		e := twin(t, false, scopedFlow.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			_, err := holdfast.When(ctx, func() bool { return holds(ctx) }).Await(ctx)
			return "", err
		}))
		i := e.Start("scoped", "x", "")
		if e.Run(); !strings.Contains(i.Parked, want) {
			t.Errorf("got %v, want it parked with %q", i, want)
		}
	}
}

func TestPanicInAConditionFailsTheRunOnceAndCompensates(t *testing.T) {
	undone := false
	e := twin(t, false, scopedFlow.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			err := ctx.Sleep(time.Second)
			undone = true
			return err
		})
		_, err := holdfast.When(ctx, func() bool { panic("a bug") }).Await(ctx)
		return "", err
	}).PanicFails())
	i := e.Start("scoped", "x", "")
	if e.Run(); !undone || i.Header.Err == nil || i.Header.Err.Code != holdfast.ErrPanic.Code {
		t.Errorf("got %v, compensated: %t; want a compensated panic", i, undone)
	}
}
