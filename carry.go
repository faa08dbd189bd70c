package holdfast

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Carry names up to eight headers that follow the work of an app, such as a tenant or a request ID. A run keeps the
// values of its start. Steps, activities, children, calls, events and messages inherit them from their run or
// turn, unless they have their own [Header]. Neither a replay nor a repeated start compares them.
//
// A value of more than 256 bytes is [ErrInvalidArgument]. Values appear in logs, so carry no secrets.
// See docs/guide/how-to/headers.md.
func Carry(headers ...string) Part {
	return part{&service.Carry{Names: slices.Clone(headers), At: position()}}
}

// WithHeader returns a context with a header. The calls, messages, events and starts of a [Client] with that
// context have it, unless they have their own [Header]. In a request to a mounted handler of package server, a
// carried header replaces that of the caller, even if it is empty. Case does not matter in the name.
func WithHeader(ctx context.Context, name, value string) context.Context {
	return program.WithHeaders(ctx, []msg.Header{{Name: strings.Clone(strings.ToLower(name)), Value: strings.Clone(value)}})
}

// HeaderFrom returns a carried header, or one of [WithHeader], or "". Workflows and handlers pass ctx.Context().
func HeaderFrom(ctx context.Context, name string) string {
	return msg.HeaderOf(program.Headers(ctx), strings.ToLower(name))
}

// LogFrom returns the logger of the server or worker, or else the default one, with the headers of ctx.
//
// In an activity or a [Step] it adds the run, the step and the attempt. If that attempt fails, its last 4 KiB of
// lines are stored with its error, and the run's page shows them. They do not pass the server's log handler, so
// hide secrets with a [slog.LogValuer]. For the Context of a workflow, it is [WorkflowContext.Log].
func LogFrom(ctx context.Context) *slog.Logger { return workflow.LoggerOf(ctx) }
