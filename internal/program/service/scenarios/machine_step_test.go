//go:build integration

package scenarios

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a step of a machine happens as a whole or not at all.

// keepingApp is a machine whose step has five parts. Each part that is named returns the error.
func keepingApp(failures map[string]error, parts ...holdfast.Part) *holdfast.App {
	m := holdfast.NewMachine[trace]("keeper")
	idle, busy := m.State("idle"), m.State("busy")
	do, raised := holdfast.NewMessage[holdfast.Void](m, "do"), holdfast.NewMessage[holdfast.Void](m, "raised")
	part := func(name string) func(*traceContext) error {
		return func(m *traceContext) error {
			m.Data.Log = append(m.Data.Log, name)
			return failures[name]
		}
	}
	return holdfast.NewApp("app", holdfast.Parts(parts), m.Handle(
		idle.When(holdfast.Entry(part("first")), holdfast.Exit(part("exit")), raised.Defer(), do.Do(func(m *traceContext, _ holdfast.Void) error {
			m.Goto(busy)
			raised.Raise(m, holdfast.None)
			do.Send(m, "other", holdfast.None)
			return part("reaction")(m)
		})),
		busy.When(holdfast.Entry(part("entry")), raised.Do(func(m *traceContext, _ holdfast.Void) error { return part("raised")(m) }))))
}

var stepParts = []string{"first", "reaction", "exit", "entry", "raised"}

func TestKeepInAnyPartKeepsTheWholeStep(t *testing.T) {
	const want = `{"stack":["busy"],"data":{"Log":["first","reaction","exit","entry","raised"]}}`
	for _, name := range stepParts {
		s := &stepper{t: t, kind: "keeper", app: keepingApp(map[string]error{name: holdfast.Keep(errors.New("nevertheless"))})}
		o := s.turn("do", "")
		if !o.Keep || o.Err == nil || o.DeadLetter != "" || !o.Offer || len(o.Sends) != 1 || o.Root == nil || string(o.Root.Body) != want {
			t.Errorf("Keep in %s: got %+v with the root %s, want %s", name, o, o.Root, want)
		}
	}
}

func wantNothingKept(t *testing.T, what string, o *msg.Outcome) {
	t.Helper()
	if o.Keep || o.Root != nil || len(o.Sends) > 0 || !strings.Contains(o.DeadLetter, "broken") {
		t.Errorf("%s: got %+v, want only a dead letter", what, o)
	}
}

func TestAnErrorAfterKeepUndoesTheWholeStep(t *testing.T) {
	s := &stepper{t: t, kind: "keeper", app: keepingApp(map[string]error{"reaction": holdfast.Keep(errors.New("nevertheless")), "entry": errors.New("broken")})}
	wantNothingKept(t, "an error in the entry", s.turn("do", ""))
}

func TestAnInterceptorCannotKeepHalfOfAStep(t *testing.T) {
	for how, change := range map[string]func(error) error{"keeps": holdfast.Keep, "hides": func(error) error { return nil }} {
		interceptor := holdfast.Intercept(func(ctx context.Context, _ holdfast.InvocationInfo, next func(context.Context) error) error {
			return change(next(ctx))
		})
		for _, name := range stepParts {
			s := &stepper{t: t, kind: "keeper", app: keepingApp(map[string]error{name: errors.New("broken")}, interceptor)}
			wantNothingKept(t, "an interceptor "+how+" the error of "+name, s.turn("do", ""))
		}
	}
	refuse := holdfast.Intercept(func(context.Context, holdfast.InvocationInfo, func(context.Context) error) error {
		return holdfast.Keep(errors.New("refused"))
	})
	if o := (&stepper{t: t, kind: "keeper", app: keepingApp(nil, refuse)}).turn("do", ""); o.Root != nil || o.Err == nil {
		t.Errorf("a refused first message: got %+v, want an error and no machine", o)
	}
}

func TestKeepInTheFirstEntryLosesNoDeferredMessage(t *testing.T) {
	s := &stepper{t: t, kind: "keeper", app: keepingApp(map[string]error{"first": holdfast.Keep(errors.New("nevertheless"))})}
	if o := s.turn("raised", ""); !o.Defer || o.Err != nil || o.Root == nil {
		t.Errorf("got %+v, want a new machine that defers the message", o)
	}
}
