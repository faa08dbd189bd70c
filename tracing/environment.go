package tracing

import (
	"log/slog"
	"os"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/propagation"
)

// This file reads the variables that the SDK leaves to its user. Other programs share them, so the specification of
// OpenTelemetry asks to ignore case, and to ignore an unknown value with a warning.

// choice is a variable that names some of a few values, with commas between them.
type choice struct {
	variable string
	known    []string
}

var (
	exporterChoice   = choice{"OTEL_TRACES_EXPORTER", []string{"otlp", "none"}}
	propagatorChoice = choice{"OTEL_PROPAGATORS", []string{"tracecontext", "baggage", "none"}}
)

func protocolChoice() choice {
	return choice{exporterVariable("PROTOCOL"), []string{"http/protobuf", "grpc"}}
}

// exporterVariable returns the name of a setting for traces if that is set, or else the one for all signals.
func exporterVariable(setting string) string {
	if name := "OTEL_EXPORTER_OTLP_TRACES_" + setting; os.Getenv(name) != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + setting
}

func (c choice) named() []string {
	return strings.Fields(strings.ReplaceAll(strings.ToLower(os.Getenv(c.variable)), ",", " "))
}

// values returns the known values that the variable names.
func (c choice) values() []string {
	return slices.DeleteFunc(c.named(), func(value string) bool { return !slices.Contains(c.known, value) })
}

func (c choice) warn(logger *slog.Logger) {
	for _, value := range c.named() {
		if !slices.Contains(c.known, value) {
			logger.Warn("an unsupported value of a variable is ignored", "variable", c.variable, "value", value, "supported", c.known)
		}
	}
}

// wantsExporter reports whether the environment names an exporter.
func wantsExporter() bool {
	if names := exporterChoice.values(); len(names) > 0 {
		return slices.Contains(names, "otlp")
	}
	return os.Getenv(exporterVariable("ENDPOINT")) != ""
}

func newPropagator() propagation.TextMapPropagator {
	names := propagatorChoice.values()
	var all []propagation.TextMapPropagator
	if len(names) == 0 || slices.Contains(names, "tracecontext") {
		all = append(all, propagation.TraceContext{})
	}
	if len(names) == 0 || slices.Contains(names, "baggage") {
		all = append(all, propagation.Baggage{})
	}
	return propagation.NewCompositeTextMapPropagator(all...)
}
