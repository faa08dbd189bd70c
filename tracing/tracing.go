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
package tracing

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/server"
)

// OpenTelemetry returns the option that sends spans by OTLP, as the OTEL_ variables of the
// environment describe. Options may add exporters or a sampler. Without options,
// OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_TRACES_EXPORTER, tracing is off.
func OpenTelemetry(options ...sdk.TracerProviderOption) server.Option {
	return func(c *server.Config) {
		c.Trace = func(d program.Description) (func(program.Program) program.Program, func(context.Context) error, error) {
			provider, err := newProvider(d, options)
			if provider == nil {
				return func(p program.Program) program.Program { return p }, func(context.Context) error { return nil }, err
			}
			tracer := provider.Tracer("github.com/holdfast-io/holdfast")
			return func(p program.Program) program.Program { return &traced{Program: p, tracer: tracer} }, provider.Shutdown, nil
		}
	}
}

// newProvider returns nil if tracing is off.
func newProvider(d program.Description, options []sdk.TracerProviderOption) (*sdk.TracerProvider, error) {
	if strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") {
		return nil, nil
	}
	service, err := resource.New(context.Background(), resource.WithTelemetrySDK(), resource.WithHost(),
		resource.WithAttributes(attribute.String("service.name", d.App), attribute.String("service.version", d.CodeVersion)), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("read OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	exporter, err := newExporter()
	if err != nil || exporter == nil && len(options) == 0 {
		return nil, err
	}
	options = append([]sdk.TracerProviderOption{sdk.WithResource(service)}, options...)
	if exporter != nil {
		options = append(options, sdk.WithBatcher(exporter))
	}
	return sdk.NewTracerProvider(append(options, sdk.WithIDGenerator(ids{}))...), nil
}

// newExporter returns nil if the environment names none.
func newExporter() (sdk.SpanExporter, error) {
	setting := func(name string) string {
		return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
	}
	switch name, protocol := os.Getenv("OTEL_TRACES_EXPORTER"), setting("PROTOCOL"); {
	case name == "none", name == "" && setting("ENDPOINT") == "":
		return nil, nil
	case name != "" && name != "otlp":
		return nil, fmt.Errorf("OTEL_TRACES_EXPORTER is %q: want otlp or none", name)
	case protocol == "grpc":
		return otlptracegrpc.New(context.Background())
	case protocol != "" && !strings.HasPrefix(protocol, "http/"):
		return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_PROTOCOL is %q: want http/protobuf or grpc", protocol)
	}
	return otlptracehttp.New(context.Background())
}
