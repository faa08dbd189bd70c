package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/spans"
)

// This file passes the traces of events on.

// traceToKeep returns the trace that an event is stored with. Only an event from a source has its own.
func (t *turn) traceToKeep(e *Event) string {
	cause := t.Cause
	if cause == "" {
		return ""
	}
	return cmp.Or(e.Trace, cause)
}

// traceOf returns the trace in the headers of a record, or else in the tracing extension of CloudEvents.
func traceOf(r *broker.Record, e *Event) string {
	header := func(name string) string {
		if n := indexOfHeader(r.Headers, name); n >= 0 {
			return r.Headers[n].Value
		}
		return ""
	}
	if trace := tracecontext.Read(header(tracecontext.HeaderParent), header(tracecontext.HeaderState)); trace != "" {
		return trace
	}
	return tracecontext.Read(e.Attribute(tracecontext.HeaderParent), e.Attribute(tracecontext.HeaderState))
}

func indexOfHeader(headers []msg.Header, name string) int {
	return slices.IndexFunc(headers, func(h msg.Header) bool { return strings.EqualFold(h.Name, name) })
}

// writeSpans has the open spans of the records of one write. It stays empty without tracing.
type writeSpans []func(problem string)

// begin begins the span of a record, and sets its headers. They replace those that a source has kept.
func (s *writeSpans) begin(ctx context.Context, sink, cause string, r *broker.Record) {
	ctx, end := spans.Deliver(ctx, sink, cause)
	headers := spans.Headers(ctx)
	if len(headers) == 0 {
		return
	}
	*s = append(*s, end)
	for _, h := range headers {
		if n := indexOfHeader(r.Headers, h.Name); n >= 0 {
			r.Headers[n].Value = h.Value
		} else {
			r.Headers = append(r.Headers, h)
		}
	}
}

// end ends the spans with the result of the write.
func (s *writeSpans) end(err error) {
	var problem string
	if err != nil {
		problem = fmt.Sprintf("%.500s", err)
	}
	for _, end := range *s {
		end(problem)
	}
}
