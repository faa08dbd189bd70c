package tracing

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"

	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-io/holdfast/internal/frontend/services"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// turnOfRun runs a turn of a workflow below the span of its run. The first turn reports that span,
// so that the trace has its root while the run lasts; later turns only need its id and whether it
// is sampled.
func (p *traced) turnOfRun(ctx context.Context, t *msg.Turn) *msg.Outcome {
	target, w := t.Message.Target, t.Workflow
	from := origin{target, w.Run}
	subject := about(target, from)
	options := []trace.SpanStartOption{subject}
	if p.queued[target.Kind] {
		options = append(options, trace.WithTimestamp(min(w.StartedAt, t.Now).Std()))
	}
	_, root := p.tracer.Start(withIDsOf(withParent(ctx, w.Traceparent), target, w), "workflow "+target.Kind, options...)
	ctx = trace.ContextWithSpanContext(ctx, root.SpanContext())
	if len(w.Begin) > 0 && w.Begin[0].Kind != msg.DeliveryAccept && t.Attempt <= 1 {
		defer root.End()
		if p.queued[target.Kind] {
			p.report(ctx, "wait permit", w.StartedAt, nil, subject)
		}
	}
	o := p.turn(attempt.WithObserver(ctx, p.localAttempts(subject)), "turn "+target.Kind, from, t)
	if o.Fault != "" || !root.IsRecording() {
		return o
	}
	name := target.Kind
	if service, handler := services.HandlerOf(t, o); service != "" {
		name = service + "/" + handler
		root.SetName("workflow " + name)
	}
	open := p.waits.take(t)
	open.add(&msg.Entry{Time: t.Now, Deliveries: t.Deliveries, Steps: o.Steps, AwaitsSignals: o.AwaitsSignals}, func(ended wait, d *msg.Delivery) {
		p.report(ctx, "wait "+ended.name, ended.since, d.Err, subject, atStep(d.Step))
	})
	if o.Ended {
		p.report(ctx, "run "+name, w.StartedAt, o.Err, subject)
	} else {
		p.waits.put(t, open)
	}
	return o
}

// turnThatEnqueues runs the turn that computes the ticket of a run, in the trace of that run. The run may end
// without another turn, so this may be its only span.
func (p *traced) turnThatEnqueues(ctx context.Context, t *msg.Turn) *msg.Outcome {
	target, w := t.Message.Target, t.Workflow
	if t.Checks() {
		return p.Program.Turn(ctx, t)
	}
	own := idsOf(target, w)
	rand.Read(own.span[:])
	first := context.WithValue(withParent(ctx, w.Traceparent), ids{}, own)
	_, span := p.tracer.Start(first, "enqueue "+target.Kind, about(target, origin{target, w.Run}), trace.WithSpanKind(trace.SpanKindProducer))
	defer span.End()
	o := p.Program.Turn(ctx, t)
	setStatus(span, o.Err, o.Fault)
	return o
}

// localAttempts makes a span for each attempt of a local step, below that of its turn.
func (p *traced) localAttempts(subject trace.SpanStartOption) attempt.Observer {
	return func(ctx context.Context, name string, step msg.StepNumber, attempt uint32) (context.Context, func(*msg.Error)) {
		ctx, span := p.tracer.Start(ctx, "activity "+name, subject, numbered(attempt), atStep(step))
		return Continue(ctx), func(failure *msg.Error) {
			setStatus(span, failure, "")
			span.End()
		}
	}
}

// ids makes random ids, or those that a context has.
type ids struct {
	trace trace.TraceID
	span  trace.SpanID
}

func withIDsOf(ctx context.Context, target msg.Ref, w *msg.Workflow) context.Context {
	return context.WithValue(ctx, ids{}, idsOf(target, w))
}

// idsOf returns the ids of the span of a run.
func idsOf(target msg.Ref, w *msg.Workflow) (own ids) {
	traceID, spanID := w.Trace(target)
	own.trace, _ = trace.TraceIDFromHex(traceID) // both are valid
	own.span, _ = trace.SpanIDFromHex(spanID)
	return own
}

// NewIDs implements the IDGenerator of the SDK.
func (ids) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	own, _ := ctx.Value(ids{}).(ids)
	if !own.trace.IsValid() {
		rand.Read(own.trace[:])
		rand.Read(own.span[:])
	}
	return own.trace, own.span
}

// NewSpanID implements the IDGenerator of the SDK.
func (g ids) NewSpanID(ctx context.Context, _ trace.TraceID) trace.SpanID {
	_, id := g.NewIDs(ctx)
	return id
}

type wait struct {
	name  string
	since msg.Time
}

// waits has the open waits of a run after one of its turns.
type waits struct {
	run     msg.Index
	turn    uint64
	entries int
	steps   msg.StepNumber
	byStep  map[msg.StepNumber]wait
	signals map[string]msg.Time
}

// add applies an entry of the journal, and calls ended for each wait that it ends.
func (w *waits) add(e *msg.Entry, ended func(wait, *msg.Delivery)) {
	w.entries++
	for i := range e.Deliveries {
		d := &e.Deliveries[i]
		if open, ok := w.byStep[d.Step]; ok && d.Kind == msg.DeliveryOutcome {
			ended(open, d)
			delete(w.byStep, d.Step)
		} else if d.Kind == msg.DeliverySignal && d.Payload.ContentType != invoke.ContentBatch { // no run waits for a batch
			ended(wait{"signal " + d.Name, cmp.Or(w.signals[d.Name], e.Time)}, d)
			delete(w.signals, d.Name)
		}
	}
	for _, s := range e.Steps {
		if w.steps++; s.Kind == msg.StepTimer || s.Kind == msg.StepPromise || s.Kind == msg.StepLock {
			w.byStep[w.steps] = wait{s.Kind.String(), e.Time}
		}
		for step := range s.Stopped(w.steps) {
			if open, ok := w.byStep[step]; ok {
				ended(open, &msg.Delivery{Step: step}) // a stop is no failure
				delete(w.byStep, step)
			}
		}
	}
	signals := map[string]msg.Time{}
	for _, name := range e.AwaitsSignals {
		signals[name] = cmp.Or(w.signals[name], e.Time)
	}
	w.signals = signals
}

// runsCached is twice the number of runs that a program keeps in memory.
const runsCached = 8192

// waitCache keeps a turn from reading the whole journal.
type waitCache struct {
	mutex sync.Mutex
	runs  map[msg.Ref]*waits
}

// take returns the waits before a turn.
func (c *waitCache) take(t *msg.Turn) *waits {
	c.mutex.Lock()
	w := c.runs[t.Message.Target]
	delete(c.runs, t.Message.Target)
	c.mutex.Unlock()
	journal := t.State.Fields
	if journal == nil {
		journal = msg.Journal{}
	}
	if w != nil && w.run == t.Workflow.Run && w.turn == t.Previous && w.entries == journal.Len(msg.JournalField) {
		return w
	}
	w = &waits{run: t.Workflow.Run, byStep: map[msg.StepNumber]wait{}}
	var entry msg.Entry
	journal.Items(msg.JournalField, func(_ int, item []byte) bool {
		_ = entry.Decode(item) // the turn has read it
		w.add(&entry, func(wait, *msg.Delivery) {})
		return true
	})
	return w
}

// put keeps the waits after a turn.
func (c *waitCache) put(t *msg.Turn, w *waits) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.runs == nil || len(c.runs) >= runsCached {
		c.runs = map[msg.Ref]*waits{}
	}
	w.turn, c.runs[t.Message.Target] = t.Run, w
}
