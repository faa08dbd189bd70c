package workflow_test

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

type basketLine struct {
	SKU, Description string
	Quantity         int
	Price            float64
}

type basket struct {
	ID, Customer, Status string
	Lines                []basketLine
}

// BenchmarkTurnWithAnOrder asks: what does the first turn of a run cost that passes its input of 1.9 KB to an
// activity? It also reports the compressed size of the start, the step and the task together.
func BenchmarkTurnWithAnOrder(b *testing.B) {
	o := basket{ID: "order-73914", Customer: "customer-2208", Status: "placed"}
	for n := range 18 {
		o.Lines = append(o.Lines, basketLine{fmt.Sprintf("sku-%06d", n*7919), fmt.Sprintf("article %d of the spring catalogue, size %d", n*613, n), n + 1, float64(n*317) / 100})
	}
	body, err := json.Marshal(o)
	if err != nil {
		b.Fatal(err)
	}
	form := shape.New(reflect.TypeFor[basket](), nil, false, func(reflect.Type) (reflect.Type, bool, bool) { return nil, false, false })
	typ := shape.NewInput("upper", &form)
	s := serve(b, func(x *workflow.Context, _ string) (string, *msg.Error) {
		x.SendActivity("upper", msg.Payload{Body: body}, func(msg.Time) (msg.Task, error) { return msg.Task{Activity: "upper"}, nil })
		return "", nil
	})
	s.forget(workflow.Config{InputType: func(workflow.Receiver) workflow.InputType { return typ }})
	s.runtime.Bound(1 << 20)
	e := s.engine()
	turn := e.Next(e.Start("w", "1", string(body)))
	var outcome *msg.Outcome
	b.ReportAllocs()
	for b.Loop() {
		if outcome = s.Turn(context.Background(), turn); len(outcome.Steps) != 1 {
			b.Fatalf("got the steps %v and the fault %q, want one step", outcome.Steps, outcome.Fault)
		}
	}
	entry := msg.AppendEntry(nil, &msg.Entry{Deliveries: turn.Deliveries, Steps: outcome.Steps})
	stored, _ := compressed.Compress(nil, append(entry, body...))
	b.ReportMetric(float64(len(body)), "input-B")
	b.ReportMetric(float64(len(stored)), "stored-B")
}
