package tracing

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
	"github.com/holdfast-io/holdfast/internal/program/spans"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file traces the features that deliver later what they have stored. The input that wakes one of them is
// often not the cause of what it then sends, so nothing here inherits the trace of its turn.

// noTrace is a stored traceparent that names no span. An empty one would stand for that of the input.
const noTrace = "none"

// The nouns of msg.HiddenKind that have spans.
const (
	nounTopic    = "topic"
	nounFeed     = "feed"
	nounSource   = "source"
	nounSchedule = "schedule"
	nounViewSink = "sink"
)

// feature is an entity of a hidden kind, as users know it.
type feature struct {
	noun    string
	name    string
	subject trace.SpanStartOption
}

func featureOf(of msg.Ref) feature {
	kind := msg.HiddenKindOf(of.Kind)
	switch {
	case kind == nil:
		return feature{}
	case kind.Family:
		return feature{kind.Noun, kind.Name(of.Kind), about(msg.Ref{Kind: kind.Noun, Key: of.Key}, origin{})}
	}
	name := of.Key
	if kind.Noun == nounSchedule || kind.Noun == nounViewSink { // the rest of the key is an id, or a view
		name, _, _ = strings.Cut(name, "/")
	}
	return feature{kind.Noun, name, about(msg.Ref{Kind: kind.Noun, Key: of.Key}, origin{})}
}

// turnOfFeature runs a turn of a hidden kind. Those that are not named here pass on the trace of their input.
func (p *traced) turnOfFeature(ctx context.Context, t *msg.Turn) *msg.Outcome {
	m := t.Message
	switch f := featureOf(m.Target); {
	case t.Mode == msg.ModeRead:
	case f.noun == nounTopic && slices.Contains([]string{publish.Handler, topic.HandlerPublish, topic.HandlerBatch}, m.Handler):
		return p.turnThatStores(ctx, t, "publish", f)
	case f.noun == nounFeed && m.Handler == feed.HandlerAppend:
		return p.turnThatStores(ctx, t, "append", f)
	case f.noun == nounTopic, f.noun == nounFeed:
		return p.turnWithCause(ctx, t, noTrace)
	case f.noun == nounSource:
		return p.continueSends(ctx, p.turnWithCause(ctx, t, cmp.Or(m.Traceparent, noTrace)), "receive", f)
	case f.noun == nounSchedule && (m.Sender != (msg.Ref{}) || m.Kind == msg.MessageTimer): // the end of one run may start the next
		return p.continueSends(ctx, p.Program.Turn(ctx, t), "schedule", f)
	}
	return p.Program.Turn(ctx, t)
}

// turnThatStores runs a turn in a span, which its events or its entry keep as their cause.
func (p *traced) turnThatStores(ctx context.Context, t *msg.Turn, verb string, f feature) *msg.Outcome {
	ctx, span := p.tracer.Start(withParent(ctx, t.Message.Traceparent), verb+" "+f.name, f.subject, trace.WithSpanKind(trace.SpanKindProducer))
	defer span.End()
	o := p.turnWithCause(ctx, t, storedContext(span))
	setStatus(span, o.Err, o.Fault)
	return o
}

// turnWithCause runs a turn with a Cause.
func (p *traced) turnWithCause(ctx context.Context, t *msg.Turn, cause string) *msg.Outcome {
	turn := *t
	turn.Cause = cause
	o := p.Program.Turn(ctx, &turn)
	for n := range o.Sends {
		o.Sends[n].Traceparent = cmp.Or(o.Sends[n].Traceparent, noTrace)
	}
	return o
}

// continueSends makes a span for each message to the application: in the trace that it has, or in a new one.
func (p *traced) continueSends(ctx context.Context, o *msg.Outcome, verb string, f feature) *msg.Outcome {
	for n := range o.Sends {
		m := &o.Sends[n]
		if isHidden(m.Target.Kind) || m.Kind == msg.MessageCancel {
			continue
		}
		_, span := p.tracer.Start(withParent(ctx, m.Traceparent), verb+" "+f.name, f.subject, trace.WithSpanKind(trace.SpanKindConsumer))
		m.Traceparent = storedContext(span)
		span.End()
	}
	return o
}

// performOfFeature runs a task of a hidden kind. A task may deliver many events, or only poll, so it has no span.
func (p *traced) performOfFeature(ctx context.Context, r *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	f := featureOf(r.Target)
	if f.noun == nounViewSink { // rows have no single cause
		ctx, span := p.tracer.Start(ctx, "write "+f.name, f.subject, trace.WithNewRoot())
		defer span.End()
		return p.Program.Perform(ctx, r, heartbeat)
	}
	start := func(ctx context.Context, receiver, cause string) (context.Context, func(string)) {
		to := trace.WithAttributes(attribute.String("holdfast.receiver", receiver))
		ctx, span := p.tracer.Start(withParent(ctx, cause), "deliver "+f.name, f.subject, to, trace.WithSpanKind(trace.SpanKindProducer))
		return Continue(ctx), func(problem string) {
			if problem != "" {
				setStatus(span, &msg.Error{Code: msg.CodeFailed, Message: problem}, "")
			}
			span.End()
		}
	}
	return p.Program.Perform(spans.WithStarter(ctx, start), r, heartbeat)
}

func isHidden(kind string) bool { return strings.HasPrefix(kind, `\`) }

// isFeature reports whether the server itself handles all inputs of a kind.
func isFeature(kind string) bool { return isHidden(kind) && !ofFrontend(kind) }
