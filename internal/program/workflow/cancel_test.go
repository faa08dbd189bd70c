package workflow_test

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Goal: the rules of the turn that gets a cancellation decide about it for good, also in each replay.

func TestCancellationKeepsTheRulesUnderWhichItBegan(t *testing.T) {
	for name, c := range map[string]struct {
		oldTurns int
		want     string
	}{
		"new run":                   {0, "[doed x cancelled true]"},
		"started under older rules": {1, "[doed x cancelled true]"},
		"cancelled under them":      {2, "[cancelled cancelled false]"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				update := call(x, "x")
				_ = x.Await(x.Receive("never"))
				_ = x.WithoutCancel().Await(x.Receive("go"))
				first, second := get(x, update), get(x, call(x, "y"))
				return list(first, second, strconv.FormatBool(x.ForLibraries().Err() != nil)), nil
			})
			e := s.engine()
			e.Before = s.runtime.Evict
			i := e.Start("w", "1", "")

			e.Unified = c.oldTurns > 0
			e.Deliver(i, 1)
			e.Cancel(i)
			e.Unified = c.oldTurns > 1
			e.Deliver(i, 1)
			e.Unified = false
			e.Signal(i, "go", "")
			e.Deliver(i, 1)
			e.Run()

			ended(t, i, c.want)
			if err := e.Check(i, s); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestEndingKeepsItsRulesWhenACancellationFollowsTheUpgrade(t *testing.T) {
	for older, want := range map[bool]string{true: "cancelled", false: "doed x"} {
		var got string
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			x.Go(func(x *workflow.Context) *msg.Error {
				got = get(x, call(x, "x"))
				return nil
			})
			x.Cleanup(func(x *workflow.Context) *msg.Error { return x.Await(x.Receive("go")) })
			return "done", nil
		})
		e := s.engine()
		e.Before = s.runtime.Evict
		i := e.Start("w", "1", "")

		e.Unified = older
		e.Deliver(i, 1)
		e.Unified = false
		e.Cancel(i)
		e.Deliver(i, 1)
		e.Run()
		e.Signal(i, "go", "")
		e.Run()

		ended(t, i, "done")
		if got != want {
			t.Errorf("older rules %v: the strand got %q, want %q", older, got, want)
		}
	}
}

func TestShieldedStepAfterAnUnseenCancellationBeginsWithoutAWarning(t *testing.T) {
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		debited := get(x, call(x, "debit"))
		sure := x.WithoutCancel()
		return list(debited, get(sure, call(sure, "credit"))), nil
	})
	var log strings.Builder
	s.forget(workflow.Config{Logger: func(context.Context) *slog.Logger { return slog.New(slog.NewTextHandler(&log, nil)) }})
	e := s.engine()
	i := e.Start("w", "1", "")

	e.Deliver(i, 1)
	e.Cancel(i)
	e.Deliver(i, 1)
	e.Run()

	ended(t, i, "[doed debit doed credit]")
	if strings.Contains(log.String(), "level=WARN") {
		t.Errorf("got the log %q, want no warning", &log)
	}
}

func TestCancellationMatchesNoErrorOfTheWorkThatItHasStopped(t *testing.T) {
	child := func(x *workflow.Context, _ string) *workflow.Future {
		return x.Child(msg.Outgoing{Target: msg.Ref{Kind: "w", Key: "c"}, Handler: msg.HandlerRun, Payload: text("child")}, workflow.CloseCancel)
	}
	for name, start := range map[string]func(*workflow.Context, string) *workflow.Future{"activity": activity, "child": child} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				stopped := start(x, "a")
				_, raced := x.Any([]*workflow.Future{stopped, workflow.Failed(msg.Errorf("no_quote", "for good"))})
				_, own := stopped.Outcome()
				return fmt.Sprint(raced != nil && raced.Code == msg.CodeCancelled, own.Also), nil
			})
			e := s.engine()
			i := e.Start("w", "1", "")

			e.Deliver(i, 1)
			e.Cancel(i)
			e.CompleteStep(i, 1, "", msg.Errorf(msg.CodeCancelled, "stopped").With("no_quote", msg.CodeOutcomeUnknown))
			e.Deliver(i, 1)
			e.Deliver(i, 1)

			ended(t, i, "true [outcome_unknown]")
		})
	}
}
