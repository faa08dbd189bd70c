package service

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/program"
)

// An option that has no effect at its place is reported in the log. It is no error, because an
// error would park the open runs of a program that has such an option.

// ignoredMax bounds the reports of a process. Their subjects are declared names, but an Address
// takes its names from data.
const ignoredMax = 1000

// ignored has the reports that the process has made.
var ignored struct {
	reports sync.Map
	count   atomic.Int64
}

// reportIgnored logs that an option has no effect, once for each subject.
func reportIgnored(ctx context.Context, option, subject, reason string) {
	key := [3]string{option, subject, reason}
	if _, known := ignored.reports.Load(key); known || ignored.count.Load() >= ignoredMax {
		return
	}
	logger := program.Advice(ctx)
	if !logger.Enabled(ctx, slog.LevelWarn) { // as in a check of a journal: a later turn reports it
		return
	}
	if _, known := ignored.reports.LoadOrStore(key, true); !known {
		ignored.count.Add(1)
		logger.WarnContext(ctx, "option has no effect", "option", option, "of", subject, "reason", reason)
	}
}

// ReportIgnored logs the options of a request that have no effect. The request comes from a
// handler or workflow if inTurn is set, and from a client otherwise.
func ReportIgnored(ctx context.Context, r *client.Request, inTurn bool) {
	report := func(option, reason string) {
		subject := r.Handler
		if r.Kind != "" {
			subject = r.Kind + "/" + r.Handler
		}
		reportIgnored(ctx, option, subject, reason)
	}
	switch key := r.IdempotencyKey; {
	case key == "" || !inTurn:
	case r.Kind == "":
		report("IdempotencyKey", "an event or activity of a handler or workflow is never joined with another: compare an id in the input")
	case r.Operation == client.Start && r.Key != "" && r.Key != client.RunID(r.Kind, key):
		report("IdempotencyKey", "the id of the run joins its starts: remove the key or the id")
	}
	if !r.Deadline.IsZero() && r.Operation == client.Signal {
		report("Deadline", "a signal is kept until the run receives it: put the time into its value")
	}
	if r.OnConflict != "" && r.Operation != client.Start {
		report("OnConflict", "only the start of a workflow has conflicts: remove it")
	}
	if r.ParentClose != "" && (r.Operation != client.Start || !inTurn) {
		report("OnParentClose", "only a workflow that another one starts has a parent: remove it")
	}
}
