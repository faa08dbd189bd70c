package tracing

import (
	"errors"
	"fmt"
	"slices"
	"testing"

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
