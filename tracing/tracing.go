// Package tracing reports the work of a server as OpenTelemetry spans. It is large to compile, so a
// program opts in:
//
//	server.Main(app, tracing.OpenTelemetry())
//
// Invariants:
//
//  1. All spans of a run are in one trace, across restarts of processes and moves between nodes.
//  2. A span reports a turn or an attempt that has run, or a wait that a turn has ended. Replay and
//     recovery report nothing but the attempts that ended with their process, or may have.
//  3. Spans have keys, names and error texts, but no inputs, results or states.
//  4. A delivery is in the trace of its cause, or links to it. It is never in the trace of another input.
package tracing

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/server"
)

// OpenTelemetry returns the option that sends spans by OTLP, as the OTEL_ variables of the
// environment describe. Options may add exporters or a sampler. Without options,
// OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_TRACES_EXPORTER, tracing is off.
//
// While tracing is on, it also serves as the global tracer provider, propagator and error handler of
// package otel, unless the program has set its own. So the spans of activities and of instrumented
// libraries reach the same collector, and errors reach the server's log.
func OpenTelemetry(options ...sdk.TracerProviderOption) server.Option {
	return func(c *server.Config) {
		c.Trace = func(d program.Description) (func(program.Program) program.Program, func(context.Context) error, error) {
			off, nothing := func(p program.Program) program.Program { return p }, func(context.Context) error { return nil }
			if strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") {
				return off, nothing, nil
			}
			logger := cmp.Or(c.Logger, slog.Default())
			exporterChoice.warn(logger)
			if !wantsExporter() && len(options) == 0 {
				return off, nothing, nil
			}
			protocolChoice().warn(logger)
			propagatorChoice.warn(logger)
			s := join(logger)
			provider, err := newProvider(s, d, options)
			if err != nil {
				s.leave()
				return off, nothing, err
			}
			s.share(provider)
			tracer := provider.Tracer("github.com/holdfast-io/holdfast")
			flush := func(ctx context.Context) error {
				defer s.leave()
				return provider.Shutdown(ctx)
			}
			return func(p program.Program) program.Program { return newTraced(p, tracer) }, flush, nil
		}
	}
}

// Continue returns a context whose requests to Holdfast continue the span in ctx, such as that of
// an instrumented HTTP handler. Without a span, it returns ctx.
func Continue(ctx context.Context) context.Context {
	c := trace.SpanContextFromContext(ctx)
	if !c.IsValid() {
		return ctx
	}
	return client.WithTracestate(client.WithTraceparent(ctx, traceparent(c)), c.TraceState().String())
}

func newTraced(p program.Program, tracer trace.Tracer) *traced {
	queued, ferries := map[string]bool{}, map[string]bool{}
	for _, k := range p.Describe().Kinds {
		queued[k.Name] = k.Queue != ""
		ferries[k.Name] = k.Remote != nil && !k.IsRemoteChild()
	}
	return &traced{Program: p, tracer: tracer, queued: queued, ferries: ferries}
}

func newProvider(s *session, d program.Description, options []sdk.TracerProviderOption) (*sdk.TracerProvider, error) {
	service, err := resource.New(context.Background(), resource.WithTelemetrySDK(), resource.WithHost(),
		resource.WithAttributes(attribute.String("service.name", d.App), attribute.String("service.version", d.CodeVersion)), resource.WithFromEnv())
	if err != nil { // the resource has all other attributes
		s.warn("spans lack some attributes: check OTEL_RESOURCE_ATTRIBUTES", err.Error())
	}
	options = append([]sdk.TracerProviderOption{sdk.WithResource(service)}, options...)
	if wantsExporter() {
		exporter, err := newExporter()
		if err != nil {
			return nil, err
		}
		options = append(options, sdk.WithBatcher(warningExporter{exporter, s}))
	}
	return sdk.NewTracerProvider(append(options, sdk.WithIDGenerator(ids{}))...), nil
}

func newExporter() (sdk.SpanExporter, error) {
	if slices.Contains(protocolChoice().values(), "grpc") {
		return otlptracegrpc.New(context.Background())
	}
	return otlptracehttp.New(context.Background())
}
