package tracing

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr/funcr"
	"go.opentelemetry.io/otel"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/embedded"
	"go.opentelemetry.io/otel/trace/noop"
)

// This file sets the globals of OpenTelemetry that the program has left unset. Instrumented libraries bind to the
// first ones for good, and a process may run several servers. So the globals forward to the newest running server.

// warningEvery is the shortest time between two warnings with the same message.
const warningEvery = 20 * time.Second

// running has the servers that trace, the newest last.
var running struct {
	sync.Mutex
	sessions []*session
}

// session is the tracing of one server or worker.
type session struct {
	logger   *slog.Logger
	provider trace.TracerProvider // nil until it is made; guarded by running

	mutex  sync.Mutex
	warned map[string]time.Time // by message
}

// join begins a session, which gets the complaints of the SDK until leave.
func join(logger *slog.Logger) *session {
	s := &session{logger: logger, warned: map[string]time.Time{}}
	running.Lock()
	running.sessions = append(running.sessions, s)
	running.Unlock()
	if isUnset(otel.GetErrorHandler()) {
		otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { complain(err.Error()) }))
		otel.SetLogger(funcr.New(func(_, text string) { complain(text) }, funcr.Options{}))
	}
	return s
}

// share makes a provider that of the program's own spans.
func (s *session) share(provider trace.TracerProvider) {
	running.Lock()
	s.provider = provider
	running.Unlock()
	if isUnset(otel.GetTracerProvider()) {
		otel.SetTracerProvider(forwardingProvider{})
	}
	if isUnset(otel.GetTextMapPropagator()) {
		otel.SetTextMapPropagator(newPropagator())
	}
}

func (s *session) leave() {
	running.Lock()
	defer running.Unlock()
	running.sessions = slices.DeleteFunc(running.sessions, func(other *session) bool { return other == s })
}

// warn logs a problem, unless it has just logged that message.
func (s *session) warn(message, problem string) {
	s.mutex.Lock()
	last, found := s.warned[message]
	due := !found || time.Since(last) >= warningEvery
	if due {
		s.warned[message] = time.Now()
	}
	s.mutex.Unlock()
	if due {
		s.logger.Warn(message, "error", problem)
	}
}

// isUnset reports whether a global is the placeholder of OpenTelemetry, which has no function to ask that.
func isUnset(global any) bool {
	t := reflect.TypeOf(global)
	return t.Kind() == reflect.Pointer && strings.HasPrefix(t.Elem().PkgPath(), "go.opentelemetry.io/otel/internal/")
}

// newest returns the newest session with its provider. Both may be nil.
func newest() (*session, trace.TracerProvider) {
	running.Lock()
	defer running.Unlock()
	if len(running.sessions) == 0 {
		return nil, nil
	}
	s := running.sessions[len(running.sessions)-1]
	return s, s.provider
}

func complain(problem string) {
	const message = "OpenTelemetry has reported a problem"
	if s, _ := newest(); s != nil {
		s.warn(message, problem)
	} else {
		slog.Warn(message, "error", problem)
	}
}

type forwardingProvider struct{ embedded.TracerProvider }

// Tracer implements trace.TracerProvider.
func (forwardingProvider) Tracer(name string, options ...trace.TracerOption) trace.Tracer {
	return forwardingTracer{name: name, options: options}
}

type forwardingTracer struct {
	embedded.Tracer
	name    string
	options []trace.TracerOption
}

// Start implements trace.Tracer. A child goes to the provider of its parent.
func (t forwardingTracer) Start(ctx context.Context, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	provider := trace.SpanFromContext(ctx).TracerProvider()
	if _, hasParent := provider.(*sdk.TracerProvider); !hasParent {
		_, provider = newest()
	}
	if provider == nil {
		provider = noop.NewTracerProvider()
	}
	return provider.Tracer(t.name, t.options...).Start(ctx, name, options...)
}

// warningExporter logs failed exports to its server, even if the program has an error handler.
type warningExporter struct {
	sdk.SpanExporter
	session *session
}

// ExportSpans implements sdk.SpanExporter.
func (e warningExporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if err := e.SpanExporter.ExportSpans(ctx, spans); err != nil {
		e.session.warn("spans were lost: check the collector at OTEL_EXPORTER_OTLP_ENDPOINT", err.Error())
	}
	return nil
}
