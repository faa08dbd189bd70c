//go:build integration

package scenarios

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// These tests cover what requests must leave alone in other programs, and the truth of the answer unhandled.

func TestOptionOfCallsAndSendsIsAnOption(t *testing.T) {
	type both struct {
		holdfast.CallOption
		holdfast.SendOption
	}
	key := holdfast.IdempotencyKey("a")
	options := []holdfast.Option{both{key, key}}
	withClerk(t, "take reply", func(d *deployment) {
		for range 2 {
			if got, err := petition.Call(d.client(), "c", "a", options[0]); got != "A" || err != nil {
				d.t.Errorf("got %q and %v, want the reply", got, err)
			}
		}
	})
}

func TestRequestRefusesADeadline(t *testing.T) {
	withClerk(t, "take reply", func(d *deployment) {
		if _, err := petition.Call(d.client(), "c", "a", holdfast.Deadline(time.Now().Add(time.Hour))); !errors.Is(err, holdfast.ErrInvalidArgument) {
			d.t.Errorf("got %v, want invalid_argument", err)
		}
		d.petition("b").want("B", nil)
	})
}

func TestWrongOptionOfARequestDoesNotCompile(t *testing.T) {
	option := reflect.TypeOf(petition.Call).In(3).Elem()
	for _, wrong := range []any{"key", holdfast.After(time.Hour), clerks.OrStart("")} {
		if reflect.TypeOf(wrong).AssignableTo(option) {
			t.Errorf("a %T is an option of Call", wrong)
		}
	}
}

func TestClientsReturnAReplyThatLooksTemporary(t *testing.T) {
	serveOnBoth(t, clerkApp(), func(t *testing.T, c *holdfast.ClientContext) {
		if _, err := clerks.Submit(c, "c", "take closed take busy wake"); err != nil {
			t.Fatal(err)
		}
		bounded := *c
		ctx, cancel := context.WithTimeout(c, time.Minute) // a client that retries does so until then
		defer cancel()
		bounded.Context = ctx
		for _, want := range []error{holdfast.ErrUnavailable, holdfast.ErrResourceExhausted} {
			if _, err := petition.Call(&bounded, "c", "a"); !errors.Is(err, want) || ctx.Err() != nil {
				t.Errorf("got %v, want %v without a retry", err, want)
			}
		}
	})
}

func TestOnlyAStoredAnswerIsFinalOverHTTP(t *testing.T) {
	withClerk(t, "take closed", func(d *deployment) {
		d.want("POST "+petitionPath+` "a"`, http.StatusServiceUnavailable, `"final":true`)
		d.want("POST "+petitionPath+` "b"`, http.StatusConflict, `"unhandled"`, `"final":true`)
		if _, text := d.ask(`POST workflows/clerk/none/requests/petition "a"`); strings.Contains(text, "final") {
			t.Errorf("got %s, want an error that a later request may not get", text)
		}
	})
}

func TestOwnErrorUnhandledKeepsItsStatus(t *testing.T) {
	flow := holdfast.NewWorkflow[void, void]("flow")
	look := holdfast.NewQuery[void, void](flow, "look")
	deployed(t, func(d *deployment) {
		d.deploy(holdfast.NewApp("app", flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (void, error) {
			look.Answer(ctx, func(void) (void, error) { return void{}, holdfast.NewError("unhandled", holdfast.Conflict) })
			return void{}, ctx.Sleep(time.Hour)
		})))
		d.does("POST workflows/flow/f")
		d.want("POST workflows/flow/f/queries/look", http.StatusInternalServerError, `"unhandled"`)
	})
}

func TestRequestWhoseLocalStepHasBegunIsUnansweredAfterARestart(t *testing.T) {
	deployed(t, func(d *deployment) {
		begun, release := make(chan struct{}), make(chan struct{})
		defer close(release)
		d.deploy(holdfast.NewApp("office", clerks.Handle(func(ctx *holdfast.WorkflowContext, _ string) (void, error) {
			closed := wakeUp.Receive(ctx)
			if chosen, err := holdfast.Select(ctx, closed, petition.Receive(ctx)); err != nil || chosen == closed {
				return void{}, err
			}
			return holdfast.Step(ctx, "effect", func(context.Context) (void, error) {
				close(begun)
				<-release
				return void{}, nil
			})
		})))
		d.does(`POST workflows/clerk/c ""`)
		a := d.petition("a")
		<-begun
		d.does("POST workflows/clerk/c/signals/wake", "POST workflows/clerk/c/restart")
		a.want("", holdfast.ErrUnanswered)
	})
}

func TestLargeTailCallToAnotherIDPassesTheSignalAndNotTheRequestOfOneName(t *testing.T) {
	earlier := holdfast.NewWorkflow[string, void]("clerk")
	holdfast.NewSignal[string](earlier, "petition")
	deployed(t, func(d *deployment) {
		d.deploy(holdfast.NewApp("office", earlier.Handle(serveClerk)))
		d.does(`POST workflows/clerk/c "wake away take reply"`)
		d.does(`POST workflows/clerk/c/signals/petition "signal` + strings.Repeat("x", 3<<20) + `"`)
		d.deploy(clerkApp())
		refused := d.petition("request")
		d.does("POST workflows/clerk/c/signals/wake")
		refused.want("", holdfast.ErrUnhandled)
		d.pass(time.Second)
		if _, steps := d.ask("GET workflows/clerk/next/steps"); !strings.Contains(steps, "reply to petition") || strings.Contains(steps, "REQUEST") {
			d.t.Errorf("got %.500s, want the next run to receive the signal", steps)
		}
	})
}

func TestRequestsInTheQueueCountAsOpen(t *testing.T) {
	withClerk(t, "take wake reply wake", func(d *deployment) {
		first := d.petition("a")
		d.does("POST workflows/clerk/c/pause", "POST workflows/clerk/c/signals/wake")
		for range msg.OpenRequestsMax - 1 {
			d.want("POST "+petitionPath+`?wait=0 "b"`, http.StatusAccepted)
		}
		d.want("POST "+petitionPath+`?wait=0 "c"`, http.StatusTooManyRequests, "1000 requests wait")
		d.does("POST workflows/clerk/c/resume")
		first.want("A", nil)
		d.want("POST "+petitionPath+`?wait=0 "c"`, http.StatusAccepted)
		d.want("POST "+petitionPath+`?wait=0 "d"`, http.StatusTooManyRequests)
	})
}
