package tracing

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// traced is a program that makes spans around the turns and attempts of another one.
type traced struct {
	program.Program
	tracer  trace.Tracer
	waits   waitCache
	queued  map[string]bool // the workflows that are in a queue
	ferries map[string]bool // the kinds that pass requests on to other applications, each in the trace of its sender
}

// Turn implements program.Program.
func (p *traced) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	switch m := t.Message; {
	case m.Handler == msg.HandlerPromise, p.ferries[m.Target.Kind]: // no user code; its messages keep the trace of its input
		return p.Program.Turn(ctx, t)
	case isFeature(m.Target.Kind):
		return p.turnOfFeature(ctx, t)
	case t.Mode == msg.ModeWorkflow && t.Workflow.Queued: // only computes the ticket; the first turn comes with the permit
		return p.turnThatEnqueues(ctx, t)
	case t.Checks(): // only executes a journal, which reports nothing
		return p.Program.Turn(ctx, t)
	case t.Mode == msg.ModeWorkflow:
		return p.turnOfRun(ctx, t)
	default:
		return p.turnOfEntity(ctx, t)
	}
}

// turnOfEntity runs a turn in the trace of its message. A reminder begins a trace, because it may
// repeat for ever.
func (p *traced) turnOfEntity(ctx context.Context, t *msg.Turn) *msg.Outcome {
	m := t.Message
	parent := m.Traceparent
	if m.Kind == msg.MessageTimer {
		parent = ""
	}
	from := originOf(parent)
	if t.Workflow != nil { // a query
		from = origin{m.Target, t.Workflow.Run}
	}
	o := p.turn(withParent(ctx, parent), nameOf(m.Target.Kind, m.Handler), from, t)
	if takesFromQueue(m) {
		p.resumeTraces(ctx, m.Target, o.Tasks)
	}
	return o
}

// turn runs a turn in a span, which is linked to those of its messages.
func (p *traced) turn(ctx context.Context, name string, from origin, t *msg.Turn) *msg.Outcome {
	options := []trace.SpanStartOption{about(t.Message.Target, from), numbered(t.Attempt), trace.WithSpanKind(trace.SpanKindConsumer), linkedTo(append([]string{t.Message.Traceparent}, t.Senders...)...)}
	p.reportDeath(ctx, name, t.Trial, t.Now, options)
	ctx, span := p.tracer.Start(ctx, name, options...)
	defer span.End()
	o := p.Program.Turn(ctx, t)
	setStatus(span, o.Err, o.Fault)
	setSender(o, from.stored(span))
	return o
}

// setSender writes the span of a turn into everything that leads to another turn or an attempt.
func setSender(o *msg.Outcome, parent string) {
	for i := range o.Sends {
		o.Sends[i].Traceparent = parent
	}
	for i := range o.Tasks {
		o.Tasks[i].Traceparent = parent
	}
	if o.Tail != nil {
		o.Tail.Traceparent = parent
	}
	for i := range o.Remind {
		o.Remind[i].Traceparent = parent
	}
	if o.Lock != nil {
		o.Lock.Traceparent = parent
	}
}

// Perform implements program.Program.
func (p *traced) Perform(ctx context.Context, r *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	if p.ferries[r.Target.Kind] {
		return p.Program.Perform(ctx, r, heartbeat)
	}
	if isFeature(r.Target.Kind) && isHidden(r.Task.Activity) {
		return p.performOfFeature(ctx, r, heartbeat)
	}
	task := &r.Task
	ctx, name := withParent(ctx, task.Traceparent), "activity "+msg.ShownKind(task.Activity)
	options := []trace.SpanStartOption{about(r.Target, originOfTask(r)), numbered(task.Attempt), atStep(task.Step)}
	p.reportDeath(ctx, name, r.Trial, max(task.Asked, task.Due), options)
	if r.Inherited && r.Trial.Deaths == 0 {
		unknown := msg.Errorf("outcome_unknown", "the attempt was due before a takeover: the last node may have begun it")
		p.report(ctx, name, max(task.Asked, task.Due), unknown, options...)
	}
	ctx, span := p.tracer.Start(ctx, name, options...)
	defer span.End()
	o := p.Program.Perform(Continue(ctx), r, heartbeat)
	setStatus(span, o.Err, o.Fault)
	return o
}

// reportDeath makes the span of an attempt that has ended with the last process. Its real end is unknown.
func (p *traced) reportDeath(ctx context.Context, name string, trial msg.Trial, began msg.Time, options []trace.SpanStartOption) {
	if trial.Deaths > 0 {
		died := trace.WithAttributes(attribute.Bool("holdfast.interrupted", true))
		p.report(ctx, name, began, msg.Errorf("interrupted", "the process ended during this attempt"), append(options, died)...)
	}
}

// report makes a span from a time until now.
func (p *traced) report(ctx context.Context, name string, began msg.Time, failure *msg.Error, options ...trace.SpanStartOption) {
	_, span := p.tracer.Start(ctx, name, append(options, trace.WithTimestamp(began.Std()))...)
	setStatus(span, failure, "")
	span.End(trace.WithTimestamp(max(began, msg.TimeOf(time.Now())).Std()))
}

// linkedTo returns one link for each span that the traceparents name.
func linkedTo(traceparents ...string) trace.SpanStartOption {
	var links []trace.Link
	for n, parent := range traceparents {
		if parent != "" && !slices.Contains(traceparents[:n], parent) {
			links = append(links, trace.LinkFromContext(withParent(context.Background(), parent)))
		}
	}
	return trace.WithLinks(links...)
}

func numbered(attempt uint32) trace.SpanStartOption {
	return trace.WithAttributes(attribute.Int("holdfast.attempt", int(max(attempt, 1))))
}

func atStep(step msg.StepNumber) trace.SpanStartOption {
	return trace.WithAttributes(attribute.Int64("holdfast.step", int64(step)))
}

// setStatus shortens the text, and makes it valid UTF-8: an exporter would drop its whole batch.
func setStatus(span trace.Span, failure *msg.Error, fault string) {
	if fault != "" {
		failure = &msg.Error{Code: "fault", Message: fault}
	}
	if failure != nil {
		span.SetAttributes(attribute.String("error.type", strings.ToValidUTF8(failure.Code, "?")))
		span.SetStatus(codes.Error, strings.ToValidUTF8(fmt.Sprintf("%.2000s", failure.Error()), "?"))
	}
}

// withParent returns a context with the span in a stored traceparent, if there is one.
func withParent(ctx context.Context, stored string) context.Context {
	parent, state := tracecontext.Split(stored)
	if parent == "" {
		return ctx
	}
	return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{tracecontext.HeaderParent: parent, tracecontext.HeaderState: state})
}

// storedContext is the inverse of withParent.
func storedContext(span trace.Span) string {
	c := span.SpanContext()
	return tracecontext.Join(traceparent(c), c.TraceState().String())
}

func traceparent(c trace.SpanContext) string {
	return "00-" + c.TraceID().String() + "-" + c.SpanID().String() + "-" + c.TraceFlags().String()
}
