//go:build integration

package scenarios

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

var (
	objectAdd = holdfast.NewObjectHandler[int, int]("Counter", "add")
	invoking  = holdfast.NewWorkflow[int, string]("invoking")
)

func TestServiceHandlesSendTheStartsOfOtherCallers(t *testing.T) {
	turn := turnOf("deposit", `1`, ``)
	sends := run(t, act(func(ctx *holdfast.UpdateContext[account]) (int64, error) {
		opts := []holdfast.SendOption{holdfast.IdempotencyKey("k"), holdfast.Header("A", "b")}
		holdfast.NewService[int, int]("Counter", "add").Send(ctx, 7, opts...)
		objectAdd.Send(ctx, "ann", 7, append(opts, holdfast.At(ctx.Now()))...)
		holdfast.NewSharedHandler[int, int]("Counter", "add").Send(ctx, "ann", 7, opts...)
		holdfast.NewServiceWorkflow[int, int]("Counter", "add").Send(ctx, "ann", 7, opts...)
		objectAdd.Send(ctx, "ann", 7, holdfast.After(time.Second))
		objectAdd.Send(ctx, "ann", 7, holdfast.After(time.Second))
		if r := ctx.Buffered()[1]; r.Kind != "Counter" || r.Key != "ann" || string(r.Body) != "7" || r.Header["a"] != "b" {
			t.Errorf("buffered: %+v", r)
		}
		return 0, nil
	}), turn).Sends
	for i, key := range []string{"", "ann", "ann", "ann"} {
		target := invoke.Target{Service: "Counter", Key: key, Handler: "add", Sort: invoke.Sort(i + 1)}
		in := invoke.Input{ID: invoke.IDOf(target, "k", ""), Target: target, IdempotencyKey: "k", Headers: []msg.Header{{Name: "a", Value: "b"}}, Argument: []byte("7")}
		if want := invoke.Start(&in, false, 0); !reflect.DeepEqual(sends[i], want) {
			t.Errorf("got  %+v\nwant %+v", sends[i], want)
		}
	}
	first, firstErr := invoke.DecodeInput(sends[4].Payload.Body)
	second, secondErr := invoke.DecodeInput(sends[5].Payload.Body)
	if firstErr != nil || secondErr != nil || first.ID == second.ID || first.Due != turn.Now.Add(time.Second) || sends[4].Handler != invoke.ObjectSendLater {
		t.Errorf("got %+v, want two delayed runs", sends[4:])
	}
}

func TestInvalidMessageToAServiceFailsTheTurn(t *testing.T) {
	for want, send := range map[string]func(holdfast.Sender){
		"Deadline":   func(s holdfast.Sender) { objectAdd.Send(s, "a", 1, holdfast.Deadline(time.Unix(1, 0))) },
		"OnConflict": func(s holdfast.Sender) { objectAdd.Send(s, "a", 1, holdfast.OnConflict(holdfast.Replace)) },
		"negative":   func(s holdfast.Sender) { objectAdd.Send(s, "a", 1, holdfast.After(-1)) },
		"UTF-8":      func(s holdfast.Sender) { objectAdd.Send(s, "a", 1, holdfast.Header("a", "\xff")) },
		"1024":       func(s holdfast.Sender) { objectAdd.Send(s, strings.Repeat("a", 1020), 1) },
		`"a/b"`:      func(s holdfast.Sender) { holdfast.NewService[int, int]("a/b", "c").Send(s, 1) },
		"encode":     func(s holdfast.Sender) { holdfast.NewService[any, int]("a", "b").Send(s, func() {}) },
		"at most": func(s holdfast.Sender) {
			holdfast.NewService[string, int]("a", "b").Send(s, strings.Repeat("a", invoke.FrameBytesMax))
		},
	} {
		app := act(func(ctx *holdfast.UpdateContext[account]) (int64, error) { send(ctx); return 0, nil })
		if o := run(t, app, turnOf("deposit", `1`, ``)); o.Err == nil || !strings.Contains(o.Err.Message, want) {
			t.Errorf("got %v, want %s", o.Err, want)
		}
	}
}

func TestWorkflowGetsTheResultsOfAService(t *testing.T) {
	parts := holdfast.Parts{invoking.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		value, first := objectAdd.Call(ctx, "5", 1)
		empty, second := objectAdd.Call(ctx, "", 1)
		_, third := holdfast.NewObjectHandler[void, void]("Counter", "add").Call(ctx, "5", void{})
		_, misfit := objectAdd.Call(ctx, "true", 1)
		_, terminal := objectAdd.Call(ctx, "fail", 1)
		objectAdd.Send(ctx, "5", 1)
		return fmt.Sprint(value, empty, misfit != nil, errors.Is(terminal, holdfast.NewError("terminal", holdfast.Conflict))), errors.Join(first, second, third, ctx.Finish())
	})}
	hotAndCold(t, parts, func(t *testing.T, e *workflowtest.Engine) *workflowtest.Instance {
		e.Entity = func(m *msg.Outgoing) (msg.Payload, *msg.Error) {
			if in, _ := invoke.DecodeInput(m.Payload.Body); in.Key != "fail" {
				return invoke.Value([]byte(in.Key)), nil
			}
			return msg.Payload{}, invoke.ErrorOf(&frames.Failure{Status: 409})
		}
		i := e.Start("invoking", "a", "0")
		e.Run()
		completed(t, i, `"5 0 true true"`)
		return i
	})
}

func TestCancellationOfAServiceFollowsItsStart(t *testing.T) {
	e := twin(t, false, invoking.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		objectAdd.Start(ctx, "ann", 1)
		holdfast.NewService[int, int]("Greeter", "greet").Start(ctx, 1)
		objectAdd.Start(ctx, "bob", 1, holdfast.OnParentClose(holdfast.AbandonChild))
		return "", nil
	}))
	e.Seedless = true // for the hash below
	i := e.Start("invoking", "a", "0")
	turn := e.Next(i)
	turn.Deliveries = i.Arrived
	o := e.Program.Turn(t.Context(), turn)
	in, _ := invoke.DecodeInput(o.Sends[0].Payload.Body)
	want := []msg.Outgoing{invoke.Through(in.Object(), invoke.ObjectCancel, in.ID), {Target: o.Sends[1].Target, Kind: msg.MessageCancel}}
	if !reflect.DeepEqual(o.Sends[3:], want) {
		t.Errorf("got  %+v\nwant %+v", o.Sends[3:], want)
	}
	// Journals have this hash.
	if step := o.Steps[0]; step.Kind != msg.StepChild || step.Name != in.ID.Ref().String() || fmt.Sprintf("%x", step.Hash[:]) != "c59ea277ccbaba3cd4fa9bbacc168086" {
		t.Errorf("got the step %s with the hash %x", step.Name, step.Hash[:])
	}
}

func callingService[In any](key string, in In) holdfast.Part {
	return invoking.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		return holdfast.NewObjectHandler[In, string]("Counter", "add").Call(ctx, key, in)
	})
}

func TestArgumentOfAServiceIsComparedByValue(t *testing.T) {
	e := twin(t, false, callingService("ann", struct{ A, B int }{1, 2}))
	i := e.Start("invoking", "a", "0")
	e.Do()
	for name, part := range map[string]holdfast.Part{
		"reordered":     callingService("ann", struct{ B, A int }{2, 1}),
		"another value": callingService("ann", struct{ A, B int }{1, 3}),
		"another key":   callingService("bob", struct{ A, B int }{1, 2}),
	} {
		if err := e.Check(i, holdfast.NewApp("test", part).Program()); (err == nil) != (name == "reordered") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestIDOfAnInvocationDoesNotDependOnOtherIDs(t *testing.T) {
	callee := func(ids int) msg.Ref {
		e := twin(t, false, invoking.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			for range ids {
				ctx.NewID()
			}
			return holdfast.NewService[int, string]("Greeter", "greet").Call(ctx, 1)
		}))
		i := e.Start("invoking", "a", "0")
		turn := e.Next(i)
		turn.Deliveries = i.Arrived
		return e.Program.Turn(t.Context(), turn).Sends[0].Target
	}
	if got, want := callee(1), callee(0); got != want {
		t.Errorf("got %v after a call of NewID, want %v", got, want)
	}
}
