//go:build integration

package embedding

import (
	"context"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// startedBySignals declares a workflow with a starting signal, and binds it.
func startedBySignals[In, Out any]() (holdfast.Workflow[In, Out], *holdfast.WorkflowBinding[In]) {
	w := holdfast.NewWorkflow[In, Out]("w")
	holdfast.NewSignal[int](w, "s", holdfast.StartsRun())
	return w, w.Handle(func(flow, In) (out Out, _ error) { return out, nil })
}

func TestValidateRefusesAWorkflowThatNoSignalCanStart(t *testing.T) {
	plain := func() *holdfast.WorkflowBinding[void] {
		_, binding := startedBySignals[void, void]()
		return binding
	}
	keys := func(void) []holdfast.Ref { return nil }
	_, withInput := startedBySignals[int, void]()
	_, withResult := startedBySignals[void, int]()
	queued, binding := startedBySignals[void, void]()
	inLine := queued.InQueue(holdfast.NewQueue("line"), func(void) holdfast.Ticket { return holdfast.Ticket{} })

	is(t, appOf(plain().DeadLetterSignals().PanicFails()).Validate(), nil)
	for problem, part := range map[string]holdfast.Part{
		"an input":                  withInput,
		"a result":                  withResult,
		"Tombstones":                plain().Tombstones(),
		"Locks":                     plain().Locks(keys),
		"Locks, Shares":             plain().Shares(keys),
		"Locks, Shares or Requires": plain().Requires(keys),
		"InQueue":                   holdfast.Parts{binding, inLine},
	} {
		matches(t, fmt.Sprint(appOf(part).Validate()), `^\S*starting_validate_test.go:\d+: signal w.s has StartsRun, but its workflow has `+problem)
	}
}

func TestValidateRefusesStartsRunOnAnythingButASignal(t *testing.T) {
	starts := holdfast.StartsRun()
	bound := func(declare func(holdfast.Runnable), opts ...holdfast.HandleOption) holdfast.Part {
		w := holdfast.NewWorkflow[void, void]("w", opts...)
		declare(w)
		return w.Handle(func(_ flow, none void) (void, error) { return none, nil })
	}
	nothing := func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }
	event := holdfast.NewEvent("e", func(int) []holdfast.Ref { return nil }, starts)

	for name, part := range map[string]holdfast.Part{
		"workflow": bound(func(holdfast.Runnable) {}, starts),
		"request":  bound(func(w holdfast.Runnable) { holdfast.NewRequest[int, int](w, "r", starts) }),
		"query":    bound(func(w holdfast.Runnable) { holdfast.NewQuery[int, int](w, "q", starts) }),
		"progress": bound(func(w holdfast.Runnable) { holdfast.NewProgress[int](w, starts) }),
		"kind":     holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("k", starts), "u").Handle(nothing),
		"update":   holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("k"), "u", starts).Handle(nothing),
		"activity": holdfast.NewActivity[int, int]("a", starts).Handle(func(context.Context, int) (int, error) { return 0, nil }),
		"event":    holdfast.On(holdfast.NewEntity[int]("k"), event, func(*holdfast.EventContext[int], int) error { return nil }),
	} {
		matches(t, fmt.Sprint(appOf(part).Validate()), `^\S+: `+name+` [^:]*: StartsRun is an option of a signal`)
	}
}
