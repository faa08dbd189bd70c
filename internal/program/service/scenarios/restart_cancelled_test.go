//go:build integration

package scenarios

import (
	"testing"

	"github.com/holdfast-io/holdfast"
)

// Goal: a restart from step 1 gives a cancelled run a new chance, unless its compensation needs one. Method: that of scope_test.go.

func TestRestartFromTheFirstStepDropsAnEarlierCancellation(t *testing.T) {
	type flow = *holdfast.WorkflowContext
	for name, c := range map[string]struct {
		undo          func(flow) error
		result, notes string
	}{
		"without steps":        {func(flow) error { return nil }, "1 4", ""},
		"after a compensation": {remove, "1 4", "remove begins at 2s"},
		"but not after a failed compensation": {func(ctx flow) error {
			_, err := scopedToil.Call(ctx, toil{Name: "remove", Fails: true})
			return err
		}, "cancelled", "remove begins at 2s; remove begins at 3s"},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				fn := func(ctx flow, _ holdfast.Void) (string, error) {
					ctx.OnFailure(c.undo)
					first, _ := scopedWord.Receive(ctx).Await(ctx) // the next wait has the same error
					second, err := scopedWord.Receive(ctx).Await(ctx)
					return first + " " + second, err
				}
				s.run(fn)
				s.wordAt(1)
				s.until(2)
				s.must(scopedFlow.Cancel(s.client, "x"))
				s.wantResult("cancelled")
				s.until(3)
				s.must(scopedFlow.RestartFrom(s.client, "x", 1))
				s.until(3.5)
				s.serve(scopedFlow.Handle(fn))
				if c.result != "cancelled" {
					s.wordAt(4)
				}
				s.wantResult(c.result)
				s.wantNotes(c.notes)
			})
		})
	}
}

func TestRestartFromTheFirstStepDropsAnInheritedCancellation(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			if word, err := scopedWord.Receive(ctx).Await(ctx); err == nil {
				return word, nil
			}
			return scopedFlow.Tail(ctx, "x", holdfast.None)
		})
		s.until(1)
		s.must(scopedFlow.Cancel(s.client, "x"))
		s.wantResult("cancelled")
		s.must(scopedFlow.RestartFrom(s.client, "x", 1))
		s.wordAt(2)
		s.wantResult("2")
	})
}
