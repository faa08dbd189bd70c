package testify

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/mock"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// mocked is the fake that docs/guide/concepts/coming-from-temporal.md shows.
func mocked[In, Out any](m *mock.Mock, name string, activity holdfast.Activity[In, Out]) holdfast.Part {
	return activity.Handle(func(_ context.Context, in In) (Out, error) {
		results := m.MethodCalled(name, in)
		out, _ := results.Get(0).(Out)
		return out, results.Error(1)
	})
}

func TestFakeMeetsEachExpectationOfTestifyOnce(t *testing.T) {
	deploy, apply := holdfast.NewWorkflow[string, string]("deploy"), holdfast.NewActivity[string, string]("apply")
	app := holdfast.NewApp("infra",
		apply.Handle(func(context.Context, string) (string, error) { return "not the fake", nil }),
		deploy.Handle(func(ctx *holdfast.WorkflowContext, path string) (string, error) { return apply.Call(ctx, path) }))

	m := new(mock.Mock)
	m.On("apply", "a.plan").Once().Return(nil, errors.New("connection reset"))
	m.On("apply", "a.plan").Once().Return("applied", nil)
	m.On("apply", "b.plan").Once().Return(nil, holdfast.ErrNotFound)

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := deploy.Call(c, "a", "a.plan"); got != "applied" {
			t.Errorf("got %q and %v, want the result of the retry", got, err)
		}
		if _, err := deploy.Call(c, "b", "b.plan"); !errors.Is(err, holdfast.ErrNotFound) {
			t.Errorf("got %v, want the mock's error", err)
		}
	}, holdfasttest.Fakes(mocked(m, "apply", apply)))

	m.AssertExpectations(t)
	m.AssertNumberOfCalls(t, "apply", 3)
}
