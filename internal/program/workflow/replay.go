package workflow

import (
	"context"
	"log/slog"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file asks whether a run would survive a restart of its process: the deployment check does so for stored
// runs, and holdfasttest for those of a unit test.

// Replay executes the journal of an open run with the code of a program. It performs no step, logs nothing, and leaves a
// run in memory alone. Outcome.Fault is the reason for which the run would be parked, unless it is Passing.
func Replay(ctx context.Context, p program.Program, run msg.Ref, w *msg.Workflow, journal msg.Fields) *msg.Outcome {
	check := &msg.Message{Target: run, Handler: msg.HandlerCheck}
	t := &msg.Turn{Mode: msg.ModeQuery, Message: check, State: msg.Snapshot{Fields: journal}, Workflow: w}
	return p.Turn(program.WithLogger(ctx, slog.New(slog.DiscardHandler)), t)
}

type unwindKey struct{}

// WithPromptUnwind returns a context with which Replay returns only after the deferred calls of the workflow's function have
// run. They otherwise run on another goroutine, where they would race with a test.
func WithPromptUnwind(ctx context.Context) context.Context {
	return context.WithValue(ctx, unwindKey{}, true)
}

type newRunKey struct{}

// AsNewRun returns a context with which Replay fails for a mistake that would park a new run, instead of only reporting it.
// A mistake after the old branch of a Patch is still only reported.
func AsNewRun(ctx context.Context) context.Context {
	return context.WithValue(ctx, newRunKey{}, true)
}

// CutAdvice returns the fault of a replay without its advice to roll back or to accept a difference, which only fits a
// parked run. It reports whether the fault had that advice.
func CutAdvice(fault string) (difference string, found bool) {
	at := strings.LastIndex(fault, msg.RollBackWords)
	if at < 0 || !msg.IsMismatch(fault) {
		return fault, false
	}
	return fault[:at], true
}

// AtLastWait returns the header and the journal of a run as they were before the turn that ended it, for Replay. A server
// never replays that turn to continue a run, so its steps are free to differ.
//
// The header is nil if there is nothing to replay: the run is open, was terminated or erased, or has had only one turn.
func AtLastWait(w *msg.Workflow, fields msg.Fields) (*msg.Workflow, msg.Fields) {
	if !isPast(w) || w.Status == msg.WorkflowTerminated || fields == nil || fields.Len(msg.JournalField) < 2 {
		return nil, nil
	}

	var journal msg.Journal
	fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		journal = append(journal, item)
		return true
	})
	last, err := msg.DecodeEntry(journal[len(journal)-1])
	if err == nil { // otherwise the entry stays, and the replay reports the damage
		journal = journal[:len(journal)-1]
	}

	open := *w
	open.Status, open.EndedAt, open.Next = msg.WorkflowRunning, 0, msg.Ref{}
	open.Output, open.Err = msg.Payload{}, nil

	// An operator's acceptance or assignment of an edition counts from the moment at which it waits for its turn.
	open.Begin = last.Deliveries

	// The end of a run has removed its parent from the header. The replay only asks if there was one.
	if hasBorrowed(w, fields) {
		open.Hold = msg.Holder{Run: w.Run}
	}
	return &open, journal
}

// hasBorrowed reports whether a run that is past has worked under the locks of its parent.
func hasBorrowed(w *msg.Workflow, journal msg.Fields) bool {
	t := withoutEdition(&msg.Turn{Workflow: w, State: msg.Snapshot{Fields: journal}})
	if w.Seed.IsZero() {
		return inheritsLocks(t)
	}

	// A run with a seed records its borrowing. A guess would hide that the new code takes locks which the run has not.
	return isBorrowing(firstStep(t.State.Fields))
}
