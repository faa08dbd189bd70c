package workflow

import (
	"context"
	"log/slog"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file repeats the turns in which a codec is unavailable. Workflow code never sees such an error, because a replay would not.

// RepeatIfOutage discards the turn, and does not return, if the error is a program.Outage.
func (x *Context) RepeatIfOutage(err error) {
	if program.IsOutage(err) {
		x.usable().fail(err)
	}
}

// LogOutage reports that a turn of a run is discarded.
func LogOutage(ctx context.Context, logger *slog.Logger, of msg.Ref, err error) {
	logger.WarnContext(ctx, "a codec is unavailable, so the run waits for it", "kind", of.Kind, "key", of.Key, "error", err.Error())
}

// Postpone returns the outcome of a turn that has met a program.Outage.
func (r *Runtime) Postpone(ctx context.Context, t *msg.Turn, err error) *msg.Outcome {
	if !t.Checks() { // the caller of a check reports
		LogOutage(ctx, r.config.Logger(ctx), t.Message.Target, err)
	}
	return &msg.Outcome{Run: t.Run, Fault: err.Error(), Passing: true}
}
