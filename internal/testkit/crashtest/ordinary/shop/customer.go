package shop

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// request sends one request, notes its time or its failure, and reports whether it has succeeded.
func (d *Day) request(kind, target string, send func() error) bool {
	began := time.Now()
	if err := send(); err != nil {
		d.Tally.Add(tally.FailedRequest, began, "%s %s: %v", kind, target, err)
		return false
	}
	d.Tally.Measure("request: "+kind, began)
	return true
}

// start starts a run, and reports whether it was accepted.
func start[In, Out any](d *Day, w holdfast.Workflow[In, Out], id string, in In) bool {
	return d.request("start", id, func() error {
		_, err := w.Submit(d.client, id, in)
		return err
	})
}

// finish waits for the result of a run, and reports whether it is the wanted error, which is usually nil.
func finish[In, Out any](d *Day, w holdfast.Workflow[In, Out], id string, began time.Time, want error) (Out, bool) {
	out, err := w.Result(d.client, id)
	if errors.Is(err, want) {
		return out, true
	}
	if errors.Is(err, holdfast.ErrOutcomeUnknown) {
		d.Tally.Add(tally.UnknownOutcome, began, "%s: %v", id, err)
		return out, false
	}

	// Only the status tells a failed run from a failed wait. It is also needed after the day's patience has run out.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), patience)
	defer cancel()
	status, statusErr := w.Status(d.conn.With(ctx), id)
	switch {
	case statusErr != nil:
		d.Tally.Add(tally.FailedRequest, began, "result of %s: %v; its status: %v", id, err, statusErr)
	case !status.EndedAt.IsZero() && !errors.Is(status.Error, want):
		d.Tally.Add(tally.FailedRun, began, "%s ended at %s: got %v, want %v", id, tally.Clock(status.EndedAt.Local()), status.Error, want)
	case status.EndedAt.IsZero() && d.ctx.Err() != nil:
		d.Tally.Add(tally.FailedRun, began, "%s does not end: %+v", id, status)
	default:
		d.Tally.Add(tally.FailedRequest, began, "result of %s, which is %s: %v", id, status.Status, err)
	}
	return out, false
}

// runAndCheck completes a run, and checks that the partner has got an action for each key.
func runAndCheck[In any](d *Day, w holdfast.Workflow[In, holdfast.Void], id string, in In, action string, keys ...string) {
	began := time.Now()
	if !start(d, w, id, in) {
		return
	}
	if _, ok := finish(d, w, id, began, nil); !ok {
		return
	}
	kind, _, _ := strings.Cut(id, "-")
	d.Tally.Measure("run: "+kind, began)
	for _, key := range keys {
		if !d.Partner.has(action, key) {
			d.Tally.Add(tally.WrongBooks, began, "%s has completed without %s %s", id, action, key)
		}
	}
}
