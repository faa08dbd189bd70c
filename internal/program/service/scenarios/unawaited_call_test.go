//go:build integration

package scenarios

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the failure of an update that no code awaits is kept, although a local step after NewID divides the last turn.
// An update whose error the run reads leaves no dead letter.

func TestUnawaitedCallBeforeALocalStepLeavesADeadLetter(t *testing.T) {
	kind := holdfast.NewEntity[int]("till")
	update := holdfast.NewUpdate[void, void](kind, "update")
	read := holdfast.NewRead[void, void](kind, "read")
	w := holdfast.NewWorkflow[string, string]("w")
	refusal := errors.New("refused")
	for name, want := range map[string]int{"update": 1, "read": 0, "awaited": 0, "awaited later": 0} {
		p := newPlant(t, 0,
			update.Handle(func(*holdfast.UpdateContext[int], void) (void, error) { return none, refusal }),
			read.Handle(func(*holdfast.ReadContext[int], void) (void, error) { return none, refusal }),
			w.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
				other := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) {
					switch name {
					case "update":
						update.Start(ctx, "a", none)
					case "read":
						read.Start(ctx, "a", none)
					case "awaited later":
						started := update.Start(ctx, "a", none)
						if err := ctx.Sleep(time.Second); err != nil {
							return "", err
						}
						_, err := started.Await(ctx)
						return "", err
					default:
						_, err := update.Call(ctx, "a", none)
						return "", err
					}
					return "", nil
				})
				step := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) {
					id := ctx.NewID()
					return holdfast.Step(ctx, "note", func(context.Context) (string, error) { return id, nil })
				})
				_, _ = other.Await(ctx) // only the dead letters matter
				return step.Await(ctx)
			}))
		if err := p.request(ask(msg.OperationCall, w.Ref("1"), msg.HandlerRun, `""`)).Err; err != nil {
			t.Fatal(err)
		}
		family{plant: p}.pass(time.Minute)
		got := 0
		for _, partition := range p.partitions {
			got += len(partition.Tables().DeadLetters.Values())
		}
		if got != want {
			t.Errorf("%s: got %d dead letters, want %d", name, got, want)
		}
	}
}
