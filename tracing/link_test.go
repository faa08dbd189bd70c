package tracing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/server"
)

// named returns the spans with a name, in the order of their starts. It fails if there is none.
func named(t *testing.T, spans []sdk.ReadOnlySpan, name string) []sdk.ReadOnlySpan {
	t.Helper()
	found := slices.DeleteFunc(slices.Clone(spans), func(s sdk.ReadOnlySpan) bool { return s.Name() != name })
	if len(found) == 0 {
		t.Fatalf("no span is named %q", name)
	}
	slices.SortStableFunc(found, func(a, b sdk.ReadOnlySpan) int { return a.StartTime().Compare(b.StartTime()) })
	return found
}

func idOf(s sdk.ReadOnlySpan) string { return s.SpanContext().SpanID().String() }

func expectLinks(t *testing.T, s sdk.ReadOnlySpan, want ...string) {
	t.Helper()
	var got []string
	for _, link := range s.Links() {
		got = append(got, link.SpanContext.SpanID().String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s links to %v, want %v", s.Name(), got, want)
	}
}

// with returns an option that replaces the application.
func with(parts ...holdfast.Part) server.Option {
	return func(c *server.Config) { c.App = holdfast.NewApp("shop", parts...) }
}

func TestTurnLinksToEachOfItsMessages(t *testing.T) {
	polls := holdfast.NewWorkflow[int, int]("poll")
	vote := holdfast.NewSignal[int](polls, "vote")
	voters := []string{"0000000000000001", "0000000000000002", "0000000000000003"}
	spans := serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		_, err := polls.Submit(c, "p", 0)
		err = errors.Join(err, polls.Pause(c, "p"), vote.Submit(c, "p", 0))
		for _, voter := range voters {
			from := client.WithTraceparent(c, fmt.Sprintf("00-%032d-%s-01", 1, voter))
			err = errors.Join(err, vote.Submit(s.Client().With(from), "p", 0))
		}
		err = errors.Join(err, polls.Resume(c, "p"))
		_, failure := polls.Result(c, "p")
		return errors.Join(err, failure)
	}, with(polls.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		for range 1 + len(voters) {
			_, _ = vote.Receive(ctx).Await(ctx)
		}
		return 0, nil
	})))
	turns := named(t, spans, "turn poll")
	expectLinks(t, turns[len(turns)-1], voters...)
}

func TestTimerAndLockLinkToTheTurnThatAskedForThem(t *testing.T) {
	naps := holdfast.NewWorkflow[int, int]("nap")
	spans := serve(t, t.TempDir(), func(_ *server.Server, c *holdfast.ClientContext) error {
		_, err := naps.Call(c, "n", 0)
		return err
	}, with(pay.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }),
		naps.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			return 0, ctx.Sleep(time.Millisecond)
		}).Locks(func(int) []holdfast.Ref { return []holdfast.Ref{tills.Ref("front")} })))
	turns := named(t, spans, "turn nap")
	if len(turns) != 3 {
		t.Fatalf("got %d turns, want 3", len(turns))
	}
	expectLinks(t, turns[1], idOf(turns[0]))
	expectLinks(t, turns[2], idOf(turns[1]))
}

func TestReminderBeginsATraceAndLinksToTheTurnThatSetIt(t *testing.T) {
	clocks := holdfast.NewEntity[int]("clock")
	set, ring := holdfast.NewUpdate[int, int](clocks, "set"), holdfast.NewUpdate[int, int](clocks, "ring")
	rung, done := context.WithCancel(t.Context())
	defer done()
	spans := serve(t, t.TempDir(), func(_ *server.Server, c *holdfast.ClientContext) error {
		_, err := set.Call(c, "c", 0)
		select {
		case <-rung.Done():
		case <-c.Done():
		}
		return err
	}, with(set.Handle(func(ctx *holdfast.UpdateContext[int], _ int) (int, error) {
		ring.Remind(ctx, "alarm", holdfast.After(time.Millisecond), 0)
		return 0, nil
	}), ring.Handle(func(*holdfast.UpdateContext[int], int) (int, error) {
		done()
		return 0, nil
	})))
	turn := named(t, spans, "clock ring")[0]
	if expectLinks(t, turn, idOf(named(t, spans, "clock set")[0])); turn.Parent().IsValid() {
		t.Errorf("the reminder has the parent %v", turn.Parent().SpanID())
	}
}
