//go:build integration

package scenarios

// Goal: a repeated request is the same request through every door, and a run keeps what was asked
// of it. Method: a server, with the clients in the process and over HTTP.

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

var (
	ticket   = holdfast.NewWorkflow[int, string]("ticket")
	booths   = holdfast.NewEntity[int]("booth")
	sell     = holdfast.NewUpdate[string, void](booths, "sell")
	stamp    = holdfast.NewUpdate[void, int](booths, "stamp")
	operator = holdfast.NewWorkflow[string, string]("operator")
	clerk    = holdfast.NewActivity[void, string]("clerk")
)

func boothApp(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("booth", holdfast.Parts(parts),
		ticket.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return ctx.ID(), nil }),
		sell.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], key string) error {
			ticket.Send(ctx, "", 1, holdfast.IdempotencyKey(key))
			return nil
		})),
		stamp.Handle(holdfast.NoInput(func(ctx *holdfast.UpdateContext[int]) (int, error) { ctx.State++; return ctx.State, nil })))
}

// awaitStatus waits until a run has a status.
func awaitStatus[In, Out any](t *testing.T, c *holdfast.ClientContext, w holdfast.Workflow[In, Out], id, status string) {
	t.Helper()
	for {
		s, err := w.Status(c, id)
		if s.Status == status {
			return
		}
		if c.Err() != nil {
			t.Fatalf("run %s: got %q, %v, want %s", id, s.Status, err, status)
		}
	}
}

func TestKeyNamesOneRunThroughEveryDoor(t *testing.T) {
	app := boothApp(operator.Handle(func(ctx *holdfast.WorkflowContext, key string) (string, error) {
		ticket.Send(ctx, "", 1, holdfast.IdempotencyKey("sent by a workflow"))
		return ticket.Call(ctx, "", 1, holdfast.IdempotencyKey(key))
	}))
	serveOnBoth(t, app, func(t *testing.T, c *holdfast.ClientContext) {
		key, want := holdfast.IdempotencyKey("k"), client.RunID("ticket", "k")
		for range 2 {
			run, err := ticket.Submit(c, "", 1, key)
			called, callErr := ticket.Call(c, "", 1, key)
			child, childErr := operator.Call(c, "", "k")
			_, sendErr := sell.Call(c, "a", "sent by an update")
			if err := errors.Join(err, callErr, childErr, sendErr); err != nil || run.ID != want || called != want || child != want {
				t.Fatalf("got the ids %q, %q and %q, and %v; want %q", run.ID, called, child, err, want)
			}
		}
		awaitStatus(t, c, ticket, client.RunID("ticket", "sent by an update"), "completed")
		awaitStatus(t, c, ticket, client.RunID("ticket", "sent by a workflow"), "completed")
	})
}

func TestRetriedActivityRepeatsItsRequests(t *testing.T) {
	app := boothApp(operator.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) { return clerk.Call(ctx, void{}) }),
		clerk.Handle(holdfast.NoInput(func(ctx context.Context) (string, error) {
			var got []any
			for range 2 { // each request has its own client
				id, err := ticket.Call(holdfast.ClientFrom(ctx), "", 1)
				later, laterErr := ticket.Submit(holdfast.ClientFrom(ctx), "", 1, holdfast.After(time.Hour))
				count, stampErr := stamp.Call(holdfast.ClientFrom(ctx), "a", void{})
				if err := errors.Join(err, laterErr, stampErr); err != nil || id == later.ID {
					return "", holdfast.ErrInvalidArgument.Withf("got the ids %s and %s, and %v", id, later.ID, err)
				}
				got = append(got, id, later.ID, count)
			}
			first, repeated := holdfast.HeartbeatDetail[string](ctx)
			if !repeated {
				return "", errors.Join(holdfast.Heartbeat(ctx, fmt.Sprint(got)), errors.New("try again"))
			}
			if first != fmt.Sprint(got) || got[0] == got[3] || got[5] != 2 {
				return "", holdfast.ErrInvalidArgument.Withf("got %s and then %v, want twice the same four runs and two stamps", first, got)
			}
			return "", nil
		}), holdfast.Retry{First: time.Millisecond}))
	serveOnBoth(t, app, func(t *testing.T, c *holdfast.ClientContext) {
		if _, err := operator.Call(c, "", ""); err != nil {
			t.Error(err)
		}
	})
}

// Earlier versions took the id of such a child from NewID, and ignored its key.
func TestRecordedChildKeepsItsID(t *testing.T) {
	word := holdfast.NewSignal[string](operator, "word")
	version := func(id func(*holdfast.WorkflowContext) string) holdfast.Part {
		return holdfast.Parts{ticket.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return ctx.ID(), nil }),
			operator.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
				ticket.Send(ctx, id(ctx), 1, holdfast.IdempotencyKey("sent"))
				_, err := ticket.Call(ctx, id(ctx), 1, holdfast.IdempotencyKey("called"))
				_, _ = word.Receive(ctx).Await(ctx)
				return "done", err
			})}
	}
	e := twin(t, false, version((*holdfast.WorkflowContext).NewID))
	e.Seedless = true
	i := e.Start("operator", "1", `""`)
	e.Run()
	e.Program = twin(t, false, version(func(*holdfast.WorkflowContext) string { return "" })).Program
	e.Signal(i, "word", `""`)
	if e.Run(); string(i.Header.Output.Body) != `"done"` {
		t.Errorf("got %v, want that it completes", i)
	}
}

func TestDelayedStartIsKnownAndCanBeTakenBack(t *testing.T) {
	serveOnBoth(t, boothApp(), func(t *testing.T, c *holdfast.ClientContext) {
		at := time.Now().Add(time.Hour)
		run, err := ticket.Submit(c, "7", 1, holdfast.At(at))
		s, statusErr := ticket.Status(c, "7")
		if err := errors.Join(err, statusErr); err != nil || s.Status != "scheduled" || !s.StartsAt.Equal(at) || !s.StartedAt.IsZero() {
			t.Fatalf("got %+v, %v, want that it is scheduled for %v", s, err, at)
		}
		if _, err := ticket.Submit(c, "7", 2, holdfast.At(at)); !errors.Is(err, holdfast.ErrConflict) {
			t.Errorf("another input: got %v, want a conflict", err)
		}
		if err := ticket.Cancel(c, "7"); err != nil {
			t.Fatal(err)
		}
		if _, err := run.Await(c); !errors.Is(err, holdfast.ErrCancelled) {
			t.Errorf("got %v, want that it was cancelled", err)
		}
	})
}

func TestCallerGetsTheResultOfTheTailCallsOfAWorkflow(t *testing.T) {
	chain := holdfast.NewWorkflow[int, string]("chain")
	word := holdfast.NewSignal[string](chain, "word")
	app := holdfast.NewApp("chain", chain.Handle(func(ctx *holdfast.WorkflowContext, left int) (string, error) {
		if left > 0 {
			return chain.Tail(ctx, "", left-1)
		}
		return word.Receive(ctx).Await(ctx)
	}))
	serveOnBoth(t, app, func(t *testing.T, c *holdfast.ClientContext) {
		if err := word.Submit(c, "first", "before the start"); err != nil {
			t.Fatal(err)
		}
		if got, err := chain.Call(c, "first", 3); err != nil || got != "before the start" {
			t.Errorf("got %q, %v, want the signal", got, err)
		}
	})
}

func TestCancellationSurvivesTheTurnOfALoop(t *testing.T) {
	loop := holdfast.NewLoop[int]("loop")
	word := holdfast.NewSignal[string](loop, "word")
	app := holdfast.NewApp("loop", loop.Handle(func(ctx *holdfast.WorkflowContext, _ *int) (bool, error) {
		_, err := word.Receive(ctx).Await(ctx)
		return false, err
	}))
	serveOnBoth(t, app, func(t *testing.T, c *holdfast.ClientContext) {
		run, err := loop.Submit(c, "1", 0)
		if err := errors.Join(err, loop.Pause(c, "1"), word.Submit(c, "1", ""), loop.Cancel(c, "1"), loop.Resume(c, "1")); err != nil {
			t.Fatal(err)
		}
		if _, err := run.Await(c); !errors.Is(err, holdfast.ErrCancelled) || c.Err() != nil {
			t.Errorf("got %v, want that it was cancelled", err)
		}
	})
}
