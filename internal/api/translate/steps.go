package translate

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

type (
	stepPage   = answer.StepPage[client.PendingStep]
	stepDetail = answer.StepDetail[client.PendingStep]
)

// stepsOf returns the last steps of a run that come before a step; 0 stands for the end. The reply is
// that to a History request. The search for notable steps asks for the states of thousands of activities.
func stepsOf(ctx context.Context, d Door, target msg.Ref, reply *msg.Reply, before uint64, limit int, notable bool) (*stepPage, *msg.Error) {
	w := reply.Workflow
	if w == nil {
		return nil, NeverBegun(target)
	}
	stored, _ := storedEntries(reply.State)
	journal, err := decodeJournal(stored)
	if err != nil {
		return nil, err
	}
	all, ledger := recordedSteps(journal), rewind.Read(w, journal, w.Begin)
	to := int(min(before-1, uint64(len(all))))
	page := &stepPage{
		Workflow: describe(target, reply), Total: uint64(len(all)),
		Lineage: lineageOf(w), Earlier: isEarlier(reply), LaterPass: w.Follows, FailedStep: uint64(ledger.Failed()),
	}
	if limit, err = fill(page, journal, w, all[:to], limit); err != nil {
		return nil, err
	}
	from := to - len(page.Steps)
	if !page.Earlier && !isForeign(d, target.Kind) && !isRemoteChild(d, target.Kind) {
		addRestarts(page, ledger)
	}
	page.Expected = w.Status == msg.WorkflowFailed && scan.IsExpected(d.Describe().Expected, w.Err)
	page.TraceID, _ = w.Trace(target)
	if w.Err != nil {
		page.Log = w.Err.Log
	}
	page.Queued = pending.Place(ctx, d, target, reply.Ticket)
	page.Promises = nil // the steps have them
	page.Requests = pending.RequestsOf(d.Describe().Kinds, target.Kind)
	if from > 0 {
		page.Before = uint64(from + 1)
	}
	for _, caller := range w.Callers {
		if caller.Workflow() && !caller.Entity() && page.Parent == nil {
			page.Parent = &answer.Target{Kind: caller.Target.Kind, Key: caller.Target.Key}
		}
	}
	if len(journal) > 0 && !w.Status.Ended() {
		page.AwaitsSignals = journal[len(journal)-1].AwaitsSignals
	}
	waits := pending.Of(ctx, d, target, w, journal, pending.Page{After: msg.StepNumber(from), Limit: limit, Notable: notable})
	addHeartbeats(&waits)
	addPending(page, from, waits)
	addCrossings(page, all, target, pending.RemotesOf(d.Describe().Kinds))
	if notable && pending.IsWide(journal) {
		page.Notable = withFailed(waits.Notable, all)
	}
	page.Cause = pending.Cause(ctx, d, target, pending.Waits{Reply: new(*reply), Queued: page.Queued, Steps: waits.Steps})
	return page, nil
}

// withFailed adds the steps that have ended with an error to the notable ones, which may be nil. A step that the
// run has stopped itself has not failed.
func withFailed(notable *pending.Notable, steps []recordedStep) *pending.Notable {
	for _, s := range steps {
		if s.outcome == nil || s.outcome.Err == nil || s.stoppedBy > 0 {
			continue
		}
		if notable == nil {
			notable = new(pending.Notable)
		}
		notable.LastFailed = s.number
		notable.FailedTotal++
	}
	return notable
}

// fill adds the last of some steps to a page, with their events. It halves the limit until their values fit into
// InspectBytesMax, and returns that limit.
func fill(page *stepPage, journal []msg.Entry, w *msg.Workflow, steps []recordedStep, limit int) (int, *msg.Error) {
	to := len(steps)
	if uint64(to) == page.Total {
		to = math.MaxInt // with the events after the last step
	}
	for ; limit > 0; limit /= 2 {
		from := max(len(steps)-limit, 0)
		page.Steps = each(steps[from:], (*recordedStep).detail)
		page.SignalWaits = nil
		addEvents(page, journal, w, from, to, limit)
		if pageBytes(page) <= InspectBytesMax {
			return limit, nil
		}
	}
	return 0, msg.Errorf(msg.CodePayloadTooLarge, "a page with one step has more than %d bytes: describe the workflow instead", InspectBytesMax)
}

// rowBytes is more than the JSON of a step or event has besides its values and errors.
const rowBytes = 8 << 10

// pageBytes estimates the size of a page as JSON.
func pageBytes(page *stepPage) int {
	bytes := len(page.Input) + len(page.Result) + len(page.Progress) + errorBytes(page.Error) + rowBytes*(1+len(page.Steps)+len(page.Events))
	for n := range page.Steps {
		s := &page.Steps[n]
		if bytes += errorBytes(s.LastError) + len(s.Log); s.Outcome != nil {
			bytes += len(s.Outcome.Result) + errorBytes(s.Outcome.Error)
		}
	}
	for n := range page.Events {
		bytes += len(page.Events[n].Payload)
	}
	return bytes
}

func errorBytes(e *answer.Error) int {
	if e == nil {
		return 0
	}
	text, _ := answer.Encode(e) // errorOf has checked the detail
	return len(text)
}

// recordedStep is a step of a journal with its outcome.
type recordedStep struct {
	*msg.Step
	number         uint64
	started, ended msg.Time
	outcome        *msg.Delivery // may be nil

	stoppedBy     uint64 // the step that has ended it, with its scope; 0 means none
	succeededLate bool   // it has got a result since
}

func recordedSteps(journal []msg.Entry) []recordedStep {
	all := make([]recordedStep, 0, len(journal))
	for e := range journal {
		entry := &journal[e]
		for i := range entry.Deliveries {
			if d := &entry.Deliveries[i]; d.Kind == msg.DeliveryOutcome && d.Step > 0 && int(d.Step) <= len(all) {
				all[d.Step-1].deliver(d, entry.Time)
			}
		}
		for i := range entry.Steps {
			s := recordedStep{Step: &entry.Steps[i], number: uint64(len(all) + 1), started: entry.Time}
			if s.Kind == msg.StepLocal || s.Kind == msg.StepPatch {
				s.outcome, s.ended = &msg.Delivery{Payload: s.Output, Err: s.Err, Retries: s.Retries}, entry.Time.Add(s.Took)
			}
			if s.Kind == msg.StepCancel {
				s.outcome, s.ended = &msg.Delivery{}, entry.Time
			}
			all = append(all, s)
			applyStop(all)
		}
	}
	return all
}

func (s *recordedStep) detail() stepDetail {
	shown := stepDetail{Number: s.number, Kind: s.Kind.String(), Name: s.Name, StartedAt: s.started.Std(), Compensation: compensationOf(s.Step)}
	shown.Label = s.Label
	shown.Input, shown.InputBytes = inputOf(s.Step)
	if to, handler := s.Addressee(); to.Kind != "" && (s.Kind == msg.StepCall || s.Kind == msg.StepSend || s.Kind == msg.StepChild) {
		shown.Target, shown.Name = &answer.Target{Kind: to.Kind, Key: to.Key}, handler
		if strings.HasPrefix(to.Kind, feed.KindPrefix) || to.Kind == invoke.ObjectKind {
			shown.Target.Kind = to.Kind[1:] // as operators write it
		}
	}
	if s.outcome != nil {
		shown.Outcome = s.shownOutcome()
		addAttempts(&shown, s.outcome)
	}
	return shown
}

// addAttempts adds the failed attempts of a step that has an outcome.
func addAttempts(shown *stepDetail, outcome *msg.Delivery) {
	addRetries(shown, outcome.Retries)
	if outcome.Err != nil {
		shown.Log = outcome.Err.Log
	}
}

// addUnprocessed adds the outcome that a parked or paused run has yet to get.
func addUnprocessed(shown *stepDetail, x *msg.Pending) {
	shown.Outcome = outcomeOf(max(x.Due, msg.TimeOf(shown.StartedAt)), x.Outcome.Payload, x.Outcome.Err)
	shown.Outcome.Result = valueOrNil(x.Outcome.Payload)
	shown.Outcome.By = originOf(x.Outcome.By)
	shown.Outcome.Unprocessed = true
	addAttempts(shown, x.Outcome)
}

func addRetries(shown *stepDetail, r *msg.Retries) {
	if r != nil && r.Err != nil {
		shown.Retries, shown.LastError = r.Count, failureOf(r.Err)
		shown.Log = r.Err.Log
		shown.FailedAt = each(r.FailedAt, func(t *msg.Time) time.Time { return t.Std() })
	}
}

// addRestarts adds the steps from which the run can be restarted.
func addRestarts(page *stepPage, l *rewind.Ledger) {
	page.RestartMax, page.RestartSafe, page.RestartFailed = uint64(l.Max()), uint64(l.Safe()), uint64(l.ShownFailed())
	for n := range page.Steps {
		if s := &page.Steps[n]; s.Number <= page.RestartMax {
			s.RestartHazard = l.Hazard(msg.StepNumber(s.Number), 0)
		}
	}
}

// addEvents adds the input, and the last events and waits for signals that follow at least from and less
// than to steps. The deliveries that begin a run are not in its journal before its first turn.
func addEvents(page *stepPage, journal []msg.Entry, w *msg.Workflow, from, to, limit int) {
	page.Events = []answer.RunEvent{}
	steps, open := 0, signalWaits{}
	addWaits := func(ended []answer.SignalWait) {
		for _, wait := range ended {
			if from <= steps && int(wait.After) < to {
				page.SignalWaits = append(page.SignalWaits[max(len(page.SignalWaits)-limit+1, 0):], wait)
			}
		}
	}
	addDeliveries := func(deliveries []msg.Delivery, at msg.Time) {
		for i := range deliveries {
			d := &deliveries[i]
			switch wait := open.receive(d); {
			case d.Kind == msg.DeliveryStart:
				page.Input = valueOf(d.Payload)
				page.Caller = d.Name
				page.Headers = carriedBy(d)
			case d.Kind != msg.DeliveryOutcome && from <= steps && steps < to:
				event := answer.RunEvent{Delivery: deliveryOf(d), Time: at.Std(), After: uint64(steps), AwaitedSince: wait.Since}
				page.Events = append(page.Events[max(len(page.Events)-limit+1, 0):], event)
			}
		}
	}
	for e := range journal {
		entry := &journal[e]
		addDeliveries(entry.Deliveries, entry.Time)
		addWaits(open.follow(entry, steps+len(entry.Steps)))
		steps += len(entry.Steps)
	}
	addDeliveries(w.Begin, w.StartedAt)
	if w.Status.Ended() { // a run that is terminated has no last turn
		open = open.follow(&msg.Entry{Time: w.EndedAt}, steps)
	}
	addWaits(open)
}

// addPending adds the states of the pending steps to a page that follows a number of steps.
func addPending(page *stepPage, from int, list pending.List) {
	for n := range page.Steps {
		if x := list.Tasks[msg.StepNumber(page.Steps[n].Number)]; x.Outcome != nil {
			addUnprocessed(&page.Steps[n], &x)
		}
	}
	for _, s := range list.Steps {
		if i := int(s.Step) - from - 1; i >= 0 && i < len(page.Steps) {
			shown := &page.Steps[i]
			shown.Pending = &s
			if x := list.Tasks[msg.StepNumber(s.Step)]; x.Task != nil {
				addTask(shown, &x)
			}
		}
	}
}

// addCrossings gives the steps of a page that go to other applications their targets there, and the failed attempts to reach them.
func addCrossings(page *stepPage, all []recordedStep, run msg.Ref, remotes pending.Remotes) {
	for n := range page.Steps {
		shown := &page.Steps[n]
		c, crosses := remotes.Crossing(run, all[shown.Number-1].Step)
		if !crosses {
			continue
		}

		shown.Application = c.To.Name
		shown.Target = &answer.Target{Kind: c.Target.Kind, Key: c.Target.Key}
		shown.Name = c.Handler
		if s := shown.Pending; s != nil && s.LastError != nil {
			shown.Retries = max(s.Attempt, 1) - 1
			shown.LastError = &answer.Error{Code: s.LastError.Code, Message: s.LastError.Message}
		}
		if s := shown.Pending; s != nil && s.State == answer.StateRemote { // The Remote may have been renamed since.
			shown.Application = s.Reason
		}
	}
}

func addTask(shown *stepDetail, x *msg.Pending) {
	addRetries(shown, &msg.Retries{Count: x.Attempt - 1, FailedAt: x.Task.FailedAt, Err: x.Err})
	if shown.AttemptsMax = x.Task.Retry.Attempts; x.Task.Deadline > 0 {
		shown.Deadline = x.Task.Deadline.Std()
	}
	if len(x.Task.Input.Body) > 0 {
		shown.Input, shown.InputBytes = valueOf(x.Task.Input), 0
	}
}

// explainRetry returns the error of a request. The engine refuses the retry of an attempt that has not begun as
// that of a running one, so the refusal gets the state that a description of the run shows.
func explainRetry(ctx context.Context, d Door, r *msg.Request, err *msg.Error) *msg.Error {
	if r.Operation != msg.OperationRetryStep || err.Code != msg.CodeConflict {
		return err
	}
	run := msg.Holder{Workflow: r.Target, Run: r.Holder.Run}
	if run.Run == 0 {
		if w := d.Do(ctx, &msg.Request{Operation: msg.OperationDescribe, Target: r.Target}).Workflow; w != nil {
			run.Run = w.Run
		}
	}
	for _, x := range d.Do(ctx, &msg.Request{Operation: msg.OperationPending, Target: r.Target, Holder: run, Steps: r.Steps}).Pending {
		switch x.Obstacle {
		case msg.ObstacleWorker:
			return msg.Errorf(msg.CodeConflict, "attempt %d of step %d of %s waits for a worker: look at pool %s", x.Attempt, x.Step, r.Target, x.Reason)
		case msg.ObstacleQueue:
			return msg.Errorf(msg.CodeConflict, "attempt %d of step %d of %s is queued behind running attempts: wait for their end, or fail the step", x.Attempt, x.Step, r.Target)
		}
	}
	return err
}
