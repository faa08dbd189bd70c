package tracing

import (
	"context"
	"testing"

	"go.opentelemetry.io/otel/attribute"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/server"
)

func TestEachSpanThatARunCausesHasItsID(t *testing.T) {
	const id = "o-1/ä -run-2"
	ledgers := holdfast.NewEntity[int]("ledger")
	book, mail := holdfast.NewUpdate[int, int](ledgers, "book"), holdfast.NewActivity[int, int]("mail")
	seen := make(chan string, 1)
	spans := serve(t, t.TempDir(), func(_ *server.Server, c *holdfast.ClientContext) error {
		if _, err := orders.Call(c, id, 0); err != nil {
			return err
		}
		select {
		case parent := <-seen:
			if len(parent) != len("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01") {
				t.Errorf("an activity gets %q, which is not a traceparent of W3C", parent)
			}
		case <-c.Done():
		}
		return nil
	}, with(orders.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return pay.Call(ctx, "front", 0) }),
		pay.Handle(func(ctx *holdfast.UpdateContext[int], _ int) (int, error) {
			book.Send(ctx, "back", 0)
			return 0, nil
		}),
		book.Handle(func(ctx *holdfast.UpdateContext[int], _ int) (int, error) {
			mail.Send(ctx, 0)
			return 0, nil
		}),
		mail.Handle(func(ctx context.Context, _ int) (int, error) {
			seen <- client.Traceparent(ctx)
			return 0, nil
		})))
	root := attribute.NewSet(named(t, spans, "workflow order")[0].Attributes()...)
	run, _ := root.Value("holdfast.run")
	for name, key := range map[string]string{"workflow order": id, "turn order": id, "run order": id, "till pay": "front", "ledger book": "back", "activity mail": "back"} {
		for _, s := range named(t, spans, name) {
			got := attribute.NewSet(s.Attributes()...)
			for _, want := range []attribute.KeyValue{attribute.String("holdfast.key", key),
				attribute.String("holdfast.workflow", "order"), attribute.String("holdfast.workflow_id", id), attribute.Int64("holdfast.run", run.AsInt64())} {
				if value, _ := got.Value(want.Key); value != want.Value {
					t.Errorf("%s has %s = %q, want %q", name, want.Key, value.Emit(), want.Value.Emit())
				}
			}
		}
	}
}
