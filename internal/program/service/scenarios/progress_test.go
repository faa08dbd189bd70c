//go:build integration

package scenarios

import (
	"context"
	"math"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestValidateReportsMistakesInProgress(t *testing.T) {
	w := holdfast.NewWorkflow[void, void]("w")
	holdfast.NewProgress[void](w)
	holdfast.NewProgress[chan int](w)
	wants(t, holdfast.NewApp("app", w.Handle(func(_ *holdfast.WorkflowContext, v void) (void, error) { return v, nil })),
		"progress of workflow w has the type Void", "progress of workflow w is declared twice", "progress of workflow w: output chan int")
}

// reporting returns a workflow that calls report between its steps, and before it waits for a signal.
func reporting(report func(*holdfast.WorkflowContext, holdfast.Progress[any], int)) holdfast.Part {
	w := holdfast.NewWorkflow[void, void]("w")
	progress, proceed := holdfast.NewProgress[any](w), holdfast.NewSignal[void](w, "proceed")
	return w.Handle(func(ctx *holdfast.WorkflowContext, v void) (void, error) {
		for n := range 3 {
			_, _ = holdfast.Step(ctx, "fill", func(context.Context) (string, error) { return strings.Repeat("x", 2000), nil })
			report(ctx, progress, n)
		}
		return proceed.Receive(ctx).Await(ctx)
	})
}

func TestJournalFitsTheCodeWithAndWithoutProgress(t *testing.T) {
	none := reporting(func(*holdfast.WorkflowContext, holdfast.Progress[any], int) {})
	numbers := reporting(func(ctx *holdfast.WorkflowContext, p holdfast.Progress[any], n int) { p.Set(ctx, n) })
	invalid := reporting(func(ctx *holdfast.WorkflowContext, p holdfast.Progress[any], _ int) { p.Set(ctx, math.NaN()) })
	for _, c := range []struct {
		before, after holdfast.Part
		want          string
	}{{none, numbers, "2"}, {numbers, none, ""}, {numbers, invalid, ""}} {
		e := twin(t, false, c.before)
		e.BytesMax = 4000 // each step fills a turn
		i := e.Start("w", "a", "null")
		e.Run()
		e.Signal(i, "proceed", "null")
		o, got := twin(t, false, c.after).Program.Turn(t.Context(), e.Next(i)), ""
		if o.Progress != nil {
			got = string(o.Progress.Body)
		}
		if !o.Ended || len(o.Steps) > 0 || got != c.want {
			t.Errorf("got %+v with the progress %q, want the end with %q", o, got, c.want)
		}
	}
}

func TestInvalidProgressParksTheRun(t *testing.T) {
	foreign := holdfast.NewProgress[any](holdfast.NewWorkflow[void, void]("other"))
	for reason, value := range map[string]any{
		"":                                     strings.Repeat("x", msg.ProgressBytesMax-2),
		"has 4097 bytes, the limit is 4096":    strings.Repeat("x", msg.ProgressBytesMax-1),
		"encode the progress: ":                math.NaN(),
		`progress belongs to workflow "other"`: nil,
	} {
		e := twin(t, false, reporting(func(ctx *holdfast.WorkflowContext, p holdfast.Progress[any], _ int) {
			if value == nil {
				p = foreign
			}
			p.Set(ctx, value)
		}))
		i := e.Start("w", "a", "null")
		if captured(t, e.Run); !contains(i.Parked, reason) || (reason != "") != contains(i.Parked, "progress_test.go") {
			t.Errorf("got the reason %q, want %q with the line", i.Parked, reason)
		}
	}
}
