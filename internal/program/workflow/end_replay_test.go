package workflow_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a run that has ended fits its own code, so that it passes a check and answers queries.

func TestOlderRunThatHasLeftACallUnderItsLocksFitsItsCode(t *testing.T) {
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		if err := x.TakeLocks(lockedKeys, nil); err != nil {
			return "", err
		}
		awaited := activity(x, "awaited")
		x.Go(func(x *workflow.Context) *msg.Error {
			x.CallLocked(msg.Outgoing{Target: lockedEntity, Handler: "left"}, true)
			get(x, awaited)
			return x.Await(activity(x, "after the end"))
		})
		return "done", nil
	})
	e := s.engine()
	e.Seedless = true
	i := e.Start("w", "1", "")
	e.Deliver(i, 1)
	for _, step := range []msg.StepNumber{1, 2} {
		e.CompleteStep(i, step, "", nil)
		e.Deliver(i, 1)
	}
	ended(t, i, "done")
	if err := e.Check(i, s); err != nil {
		t.Error(err)
	}
}

// An ended run without a seed and without steps does not tell whether it has worked under the locks of its parent.
// The guess of inheritsLocks can be wrong for it, so the law is about the other runs.
func TestGeneratedRunsThatHaveEndedFitTheirCode(t *testing.T) {
	isOwnStep := func(name string) bool { return !strings.HasPrefix(name, "edition") }
	for seed := range fulltest.Count(200, programsFull) {
		w := record(seed)
		isGuessed := w.code.Locks && w.header.Seed.IsZero() && !slices.ContainsFunc(stepsOf(w.journal), isOwnStep)
		if !w.header.Status.Ended() || isGuessed {
			continue
		}
		if o := w.ask(msg.ModeQuery, msg.HandlerCheck, nil); o.Fault != "" {
			t.Errorf("program %d: %s", seed, o.Fault)
		}
	}
}
