package workflow_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: the journal names the edition of its run after each turn, however the first turn is divided or cut.
// Method: all editions make the same steps and return their numbers, and runs are evicted between turns.

// numbered is a program that has all editions up to the newest.
type numbered struct {
	*served
	newest msg.Edition
}

func (n *numbered) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	earlier := map[msg.Edition]*workflow.Definition{}
	for edition := msg.FirstEdition; edition <= n.newest; edition++ {
		earlier[edition] = &workflow.Definition{Name: "w", Edition: edition, Earlier: earlier,
			Run: func(x *workflow.Context, _ msg.Payload) (msg.Payload, *msg.Error) {
				x.RecordEdition()
				output, err := n.functions["w"](x, edition.String())
				return text(output), err
			}}
	}
	return n.runtime.Turn(ctx, earlier[n.newest], t)
}

func wantEdition(t *testing.T, i *workflowtest.Instance, want msg.Edition) {
	t.Helper()
	if got := msg.EditionOf(msg.Journal(i.Journal)); got != want {
		t.Errorf("got %v from %d entries with the steps %q, want %v", got, len(i.Journal), i.Journal.Steps(), want)
	}
}

func TestDividedFirstTurnHasTheEditionInItsFirstEntry(t *testing.T) {
	for _, c := range []struct{ facts, evicts bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			n := &numbered{newest: 2}
			n.served = serve(t, func(x *workflow.Context, edition string) (string, *msg.Error) {
				x.Go(func(*workflow.Context) *msg.Error { return nil })
				started := call(x, x.NewID())
				new(syncing).note(x, "step")
				get(x, started)
				get(x, x.Receive("end"))
				return edition, nil
			})
			e := n.engine()
			e.Program = n
			i := e.Start("w", "1", "")
			e.Seedless = !c.facts // the run keeps its seed
			if e.Deliver(i, 1); !i.Header.Unfinished {
				t.Fatal("the first turn is not divided")
			}
			wantEdition(t, i, 2)
			if c.evicts {
				n.runtime.Evict()
			}
			n.newest = 3
			e.Run()
			n.runtime.Evict()
			e.Signal(i, "end", "")
			e.Run()
			ended(t, i, "edition 2")
		})
	}
}

func TestRestartFromStepOneTakesTheNewestEditionAlsoAfterWaits(t *testing.T) {
	for waits := range 3 {
		t.Run(fmt.Sprint(waits, " waits"), func(t *testing.T) {
			n := &numbered{newest: 1}
			n.served = serve(t, func(x *workflow.Context, edition string) (string, *msg.Error) {
				var heard strings.Builder
				for range waits {
					heard.WriteString(get(x, x.Receive("go")))
				}
				get(x, activity(x, edition))
				get(x, x.Receive("end"))
				return edition + heard.String(), nil
			})
			e := n.engine()
			e.Program, e.Before = n, n.runtime.Evict
			i := e.Start("w", "1", "")
			var heard strings.Builder
			for word := range waits {
				e.Run()
				wantEdition(t, i, 1)
				e.Signal(i, "go", fmt.Sprint(" word ", word))
				fmt.Fprint(&heard, " word ", word)
			}
			e.Run()
			for _, newest := range []msg.Edition{1, 2, 1, 3} {
				cut, err := rewind.Before(1, 0, &i.Header, i.Journal, nil)
				if err != nil {
					t.Fatal(err)
				}
				i.Header = msg.Workflow{Run: i.Header.Run + 1, Status: msg.WorkflowRunning, Seed: i.Header.Seed}
				i.Journal, i.Arrived = cut.Journal, cut.Begin
				wantEdition(t, i, 0)
				n.newest = newest
				e.Run()
				wantEdition(t, i, newest)
			}
			n.newest = 4
			e.Signal(i, "end", "")
			e.Run()
			ended(t, i, "edition 3"+heard.String())
		})
	}
}
