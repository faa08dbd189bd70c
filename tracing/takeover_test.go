package tracing

import (
	"context"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestInheritedAttemptHasOneSpanForItsEarlierOwner(t *testing.T) {
	for deaths, want := range []string{"activity ship 2 outcome_unknown", "activity ship 2 interrupted"} {
		recorder := tracetest.NewSpanRecorder()
		p := &traced{Program: succeeding{}, tracer: sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("")}
		task := msg.Task{Activity: "ship", Attempt: 2, Asked: 1, Due: 2, Traceparent: "00-00000000000000000000000000000001-0000000000000002-01"}
		p.Perform(t.Context(), &msg.TaskRun{Task: task, Inherited: true, Trial: msg.Trial{Deaths: uint8(deaths)}}, nil)
		expect(t, recorder.Ended(), "activity ship 2", want)
	}
}

type succeeding struct{ program.Program }

func (succeeding) Perform(context.Context, *msg.TaskRun, func(msg.Payload)) *msg.TaskOutcome {
	return &msg.TaskOutcome{}
}
