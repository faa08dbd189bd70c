//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: with SlowStep and GracefulStop, code sees what it would see on a server.

var stairs = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("stairs")

// climbing returns an app whose workflow calls a function five times.
func climbing(step func(*holdfast.WorkflowContext) error) *holdfast.App {
	return holdfast.NewApp("stairs", stairs.Handle(func(ctx *holdfast.WorkflowContext, v holdfast.Void) (_ holdfast.Void, err error) {
		for n := 0; n < 5 && err == nil; n++ {
			err = step(ctx)
		}
		return v, err
	}))
}

// climbs adds a client that wants the workflow to succeed. It keeps no request open, for which a stop would wait.
func climbs(w *holdfasttest.World) {
	w.Do(func(c *holdfast.ClientContext) {
		_, refused := stairs.Submit(w.UntilAnswered(c), "a", holdfast.None)
		w.Sleep(c, 30*time.Second)
		if _, err := stairs.Result(w.UntilAnswered(c), "a"); err != nil || refused != nil {
			w.Fatalf("got %v and %v, want a result", refused, err)
		}
	})
}

// contextEnds counts the errors of the contexts that steps get.
type contextEnds map[error]int

func (seen contextEnds) step(ctx *holdfast.WorkflowContext, opts ...holdfast.ActivityOption) error {
	_, err := holdfast.Step(ctx, "climb", func(ctx context.Context) (int, error) {
		seen[ctx.Err()]++
		return 0, ctx.Err()
	}, opts...)
	return err
}

func TestStepsAreSlowOnlyIfTheTestAsks(t *testing.T) {
	slow, all := holdfasttest.Faults(holdfasttest.SlowStep), holdfasttest.AllFaults()
	for name, c := range map[string]struct {
		options []holdfasttest.Option
		late    bool
	}{
		"all faults":       {[]holdfasttest.Option{all}, false},
		"before AllFaults": {[]holdfasttest.Option{slow, all}, true},
		"removed":          {[]holdfasttest.Option{slow, holdfasttest.Without(holdfasttest.SlowStep)}, false},
	} {
		app := climbing(func(ctx *holdfast.WorkflowContext) error {
			return contextEnds{}.step(ctx, holdfast.Timeout(2*time.Second))
		})
		failure := recorded(t, app, climbs, c.options...).failure
		if c.late && !strings.Contains(failure, "slow-step:") || !c.late && failure != "" {
			t.Errorf("%s: got the failure %q, want one by a slow step: %v", name, failure, c.late)
		}
	}
}

func TestTimeoutOfAScopeEndsTheContextOfASlowStep(t *testing.T) {
	seen := contextEnds{}
	holdfasttest.Run(t, climbing(func(ctx *holdfast.WorkflowContext) error {
		scope, stop := ctx.WithTimeout(time.Second)
		defer stop()
		began := ctx.Now()
		err := seen.step(scope)
		if errors.Is(err, holdfast.ErrDeadline) && ctx.Now().Sub(began).Truncate(100*time.Millisecond) == time.Second {
			return nil
		}
		return err
	}), climbs, holdfasttest.Faults(holdfasttest.SlowStep))
	if seen[context.DeadlineExceeded] == 0 {
		t.Errorf("got contexts with %v, want some past their deadlines", seen)
	}
}

// A single server waits for its steps. A move gives them only two seconds.
func TestGracefulStopCancelsAStepOnlyInAMoveAndFailsNoRun(t *testing.T) {
	for name, place := range map[string]holdfasttest.Option{"alone": holdfasttest.InMemory(), "in a cluster": holdfasttest.Nodes(2)} {
		seen := contextEnds{}
		holdfasttest.Run(t, climbing(func(ctx *holdfast.WorkflowContext) error { return seen.step(ctx) }), climbs, place,
			holdfasttest.Rate(holdfasttest.SlowStep, 1), holdfasttest.Rate(holdfasttest.GracefulStop, 0.02))
		if cancels := seen[context.Canceled] > 0; cancels != (name == "in a cluster") {
			t.Errorf("%s: got contexts with %v, want cancelled ones in a cluster, and only there", name, seen)
		}
	}
}

func TestCrashInASlowStepRunsNoFurtherCode(t *testing.T) {
	seen := contextEnds{}
	holdfasttest.Run(t, climbing(func(ctx *holdfast.WorkflowContext) error {
		defer func() { _ = seen.step(ctx) }()
		return seen.step(ctx)
	}), climbs, holdfasttest.Rate(holdfasttest.SlowStep, 1), holdfasttest.Rate(holdfasttest.Crash, 0.02))
	if len(seen) != 1 {
		t.Errorf("got contexts with %v, want none that has ended", seen)
	}
}

func TestTurnWhoseRetriesTakeMinutesIsAbandoned(t *testing.T) {
	longest, failures := 0, 0
	holdfasttest.Run(t, climbing(func(ctx *holdfast.WorkflowContext) error {
		_, err := holdfast.Step(ctx, "climb", func(ctx context.Context) (int, error) {
			longest = max(longest, holdfast.AttemptFrom(ctx).Number)
			if failures == 3 {
				return 0, nil
			}
			failures++
			return 0, errors.New("too steep")
		}, holdfast.Timeout(time.Hour), holdfast.Retry{First: 40 * time.Second})
		return err
	}), climbs, holdfasttest.Faults(holdfasttest.SlowStep), holdfasttest.Seeds(1))
	if longest != 2 {
		t.Errorf("got %d attempts in one turn, want the 2 that fit into a minute", longest)
	}
}

func TestSlowStepThatBlocksInRealTimeIsNamed(t *testing.T) {
	app := climbing(func(ctx *holdfast.WorkflowContext) error {
		_ = contextEnds{}.step(ctx) // so that another turn has made the coroutine
		_, err := holdfast.Step(ctx, "wait", func(ctx context.Context) (int, error) {
			<-ctx.Done()
			return 0, nil
		})
		return err
	})
	if got := recorded(t, app, climbs, holdfasttest.Rate(holdfasttest.SlowStep, 1)).failure; !strings.Contains(got, "step_test.go") {
		t.Errorf("got %q, want the line that blocks", got)
	}
}
