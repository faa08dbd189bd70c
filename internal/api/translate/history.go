package translate

import (
	"context"
	"encoding/json"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Statuses of a start whose run is not shown yet.
const (
	statusRunning   = "running"
	statusScheduled = "scheduled" // a delayed start
)

// isAboutRun reports whether the answer to a request describes runs of a workflow.
func isAboutRun(r *msg.Request) bool {
	switch r.Operation {
	case msg.OperationDescribe, msg.OperationHistory:
		return true
	case msg.OperationSubmit, msg.OperationList:
		return r.Mode == msg.ModeWorkflow
	}
	return false
}

// answerAboutRun is Answer for requests about runs.
func answerAboutRun(r *msg.Request, reply *msg.Reply, details Details) (client.Reply, *msg.Error) {
	switch {
	case isStart(r):
		started := startedRun(r, reply)
		answered, err := encode(started)
		answered.InvocationID = started.InvocationID
		return answered, err
	case r.Operation == msg.OperationList:
		return encode(runsOf(r, reply))
	case reply.Workflow == nil:
		return client.Reply{}, NeverBegun(r.Target)
	case details.Runs:
		return encode(&answer.KeptRuns{Runs: keptRuns(r.Target, reply)})
	case r.Operation == msg.OperationHistory:
		return historyOf(r.Target, reply, details)
	}
	run := describe(r.Target, reply)
	run.Queued = details.Queued
	if details.Pending.PendingTotal == 0 && details.Pending.Cause == nil {
		return encode(&run)
	}
	return encode(&answer.Description[client.PendingStep]{Workflow: run, Pending: details.Pending})
}

// startedRun describes the run of a start. Without a workflow in the reply only its
// status is known.
func startedRun(r *msg.Request, reply *msg.Reply) *answer.Workflow {
	run := answer.Workflow{ID: r.Target.Key, Name: r.Target.Kind, Status: statusRunning}
	switch {
	case reply.Workflow != nil && reply.Workflow.Run == 0: // see msg.EndedWith
		ended := describe(r.Target, reply)
		run.Status = ended.Status
		run.Result, run.Error = ended.Result, ended.Error
	case reply.Workflow != nil:
		run = describe(r.Target, reply)
	case r.NotBefore > 0:
		run.Status = statusScheduled
	}
	if !reply.Invocation.IsZero() {
		run.InvocationID = reply.Invocation.String()
	}
	return &run
}

// describe describes a run, without its pending steps.
func describe(target msg.Ref, reply *msg.Reply) answer.Workflow {
	w := reply.Workflow
	run := summarise(target, w)
	run.Progress, run.Attributes = publishedBy(w), attributesOf(w)
	run.UnreceivedSignals = unreceivedSignalsOf(w)
	if w.HandedOver() {
		run.TailCall = &answer.Target{Kind: w.Next.Kind, Key: w.Next.Key}
	}
	for i := range reply.Parked {
		parked := parkedOf(&reply.Parked[i])
		run.Parked = &parked
	}
	switch {
	case w.Tombstone && !w.IsErased(): // nothing else is kept
	case w.Status == msg.WorkflowCompleted:
		run.Result = valueOf(w.Output)
	case w.Status.Ended():
		run.Error = failureOf(w.Err)
	default:
		for _, step := range w.Promises {
			id := w.Promise(target, step).WithTag(msg.StoredTag(reply.State, step))
			run.Promises = append(run.Promises, answer.Promise{Step: uint64(step), ID: id.String()})
		}
	}
	return run
}

// unreceivedSignalsOf returns the counts of the signals that have ended with a run or its passes, or nil.
func unreceivedSignalsOf(w *msg.Workflow) (counts map[string]int) {
	for _, c := range w.SignalsOrZero().Unreceived {
		if counts == nil {
			counts = map[string]int{}
		}
		counts[c.Name] = int(c.Count)
	}
	return counts
}

// attributesOf returns the attributes of a run by their names, or nil.
func attributesOf(w *msg.Workflow) map[string]json.RawMessage {
	own := w.OwnAttributes()
	if len(own) == 0 {
		return nil
	}
	values := make(map[string]json.RawMessage, len(own))
	for _, a := range own {
		values[a.Name] = valueOf(msg.Payload{Body: []byte(a.Value)})
	}
	return values
}

// summarise describes a run as lists do.
func summarise(target msg.Ref, w *msg.Workflow) answer.Workflow {
	run := answer.Workflow{
		ID: target.Key, Name: target.Kind, Status: w.ShownStatus(), Run: uint64(w.Run), RunCount: uint64(w.LineageOrZero().Earlier) + 1,
		CodeVersion: w.CodeVersion, Edition: w.ShownEdition(),
	}
	if w.Scheduled() {
		run.StartsAt = w.Due.Std()
	} else {
		run.StartedAt = w.StartedAt.Std()
	}
	if w.Status.Ended() {
		run.EndedAt, run.Tombstone = w.EndedAt.Std(), w.Tombstone
	} else {
		run.Paused, run.Cancelling = w.Paused, w.Cancelling
	}
	return run
}

// runsOf returns a page of runs; see pageOf.
func runsOf(r *msg.Request, reply *msg.Reply) *answer.WorkflowPage {
	keys, next := cutKeys(reply.Keys, r.Limit-1)
	parked := make(map[string]*msg.Parked, len(reply.Parked))
	for i := range reply.Parked {
		parked[reply.Parked[i].Target.Key] = &reply.Parked[i]
	}
	page := &answer.WorkflowPage{Workflows: make([]answer.Workflow, len(keys)), Next: cursor(next)}
	for i, key := range keys {
		run := &page.Workflows[i]
		*run = summarise(msg.Ref{Kind: r.Target.Kind, Key: key}, reply.Workflows[i])
		if p := parked[key]; p != nil {
			reason := parkedOf(p)
			run.Parked = &reason
		}
	}
	return page
}

// historyOf describes a run with its journal. The outcome of a step is shown at the
// step; a step without one is pending, or has no outcome.
func historyOf(target msg.Ref, reply *msg.Reply, details Details) (client.Reply, *msg.Error) {
	stored, bytes := storedEntries(reply.State)
	if bytes > InspectBytesMax {
		return client.Reply{}, msg.Errorf(msg.CodePayloadTooLarge,
			"the history has more than %d bytes: describe the workflow instead", InspectBytesMax)
	}
	journal, err := rewind.Decode(stored)
	if err != nil {
		return client.Reply{}, err
	}
	history := &answer.History[client.PendingStep]{Workflow: describe(target, reply), Lineage: lineageOf(reply.Workflow), Pending: details.Pending}
	if history.Queued = details.Queued; details.Journal {
		history.Journal = stored
	}
	steps := recordedSteps(journal)
	id := reply.Workflow.Promise(target, 0)
	stepOf := func(s *msg.Step) answer.Step {
		id.Step++
		step := answer.Step{Number: uint64(id.Step), Kind: s.Kind.String(), Name: s.Name, Label: s.Label, Compensation: compensationOf(s)}
		step.Outcome = steps[id.Step-1].shownOutcome()
		step.Input, step.InputBytes = inputOf(s)
		if s.Kind == msg.StepPromise {
			step.Promise = id.WithTag(s.PromiseTag()).String()
		}
		return step
	}
	history.Entries = each(journal, func(e *msg.Entry) answer.Entry {
		return answer.Entry{Time: e.Time.Std(), Deliveries: each(e.Deliveries, deliveryOf), Steps: each(e.Steps, stepOf)}
	})
	return encode(history)
}

// inputOf returns what a step has kept of its input, and the size of the input if that is not all.
func inputOf(s *msg.Step) (json.RawMessage, uint64) {
	if s.InputBytes > uint64(len(s.Input.Body)) {
		return valueOrNil(s.Input), s.InputBytes
	}
	return valueOrNil(s.Input), 0
}

// storedEntries returns the journal of a run as it is stored, and its size.
func storedEntries(s *msg.Snapshot) (entries [][]byte, bytes int) {
	entries = [][]byte{} // never null in an answer
	if s == nil || s.Fields == nil {
		return entries, 0
	}
	s.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		entries = append(entries, item)
		bytes += len(item)
		return true
	})
	return entries, bytes
}

func outcomeOf(at msg.Time, result msg.Payload, err *msg.Error) *answer.Outcome {
	if err != nil {
		return &answer.Outcome{Time: at.Std(), Error: failureOf(err)}
	}
	return &answer.Outcome{Time: at.Std(), Result: valueOf(result)}
}

func deliveryOf(d *msg.Delivery) answer.Delivery {
	shown := answer.Delivery{Kind: d.Kind.String(), By: originOf(d.By), Headers: carriedBy(d)}
	switch d.Kind {
	case msg.DeliveryOutcome, msg.DeliveryRestart:
		shown.Step = uint64(d.Step)
	case msg.DeliverySignal, msg.DeliveryStart, msg.DeliveryAccept:
		shown.Name, shown.Payload = d.Name, valueOf(d.Payload)
	}
	return shown
}

// carriedBy returns the carried headers of a delivery by their names, or nil.
func carriedBy(d *msg.Delivery) map[string]string {
	if len(d.Headers) == 0 {
		return nil
	}
	values := make(map[string]string, len(d.Headers))
	for _, h := range d.Headers {
		values[h.Name] = h.Value
	}
	return values
}

type historyKey struct{}

// withHistory marks the requests that complete the history of a run.
func withHistory(ctx context.Context, run msg.Ref) context.Context {
	return context.WithValue(ctx, historyKey{}, run)
}

// ReadsHistory reports whether a request completes the history of a run, which its caller was allowed to read.
func ReadsHistory(ctx context.Context, run msg.Ref) bool { return ctx.Value(historyKey{}) == run }

type shownHistoryKey struct{}

// withShownHistory marks the requests for an answer that has the history of a run. Unlike withHistory, it reveals no private texts.
func withShownHistory(ctx context.Context, run msg.Ref) context.Context {
	return context.WithValue(ctx, shownHistoryKey{}, run)
}

// ShowsHistory reports whether a request serves an answer that has the history of a run, and not only its status.
func ShowsHistory(ctx context.Context, run msg.Ref) bool {
	return ReadsHistory(ctx, run) || ctx.Value(shownHistoryKey{}) == run
}
