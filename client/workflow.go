package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// workflowCalls maps the operations on workflows and events to their translations.
var workflowCalls = map[Operation]func(to *call, r Request) error{
	Start:     (*call).start,
	Signal:    (*call).signal,
	Query:     (*call).query,
	Ask:       (*call).ask,
	AskAgain:  (*call).ask,
	Describe:  (*call).describe,
	NextOfRun: (*call).nextOfRun,
	History:   (*call).history,
	KeptRuns:  (*call).keptRuns,
	ListRuns:  (*call).runs,
	Cancel:    (*call).control,
	Terminate: (*call).control,
	Pause:     (*call).control,
	Resume:    (*call).control,
	Accept:    (*call).control,
	Restart:   (*call).restart,
	Resolve:   (*call).promise,
	Reject:    (*call).promise,
	Raise:     (*call).raise,
	Erase:     (*call).erase,
	EraseRuns: (*call).eraseRuns,

	Progress:         (*call).progress,
	NextProgress:     (*call).nextProgress,
	PutSchedule:      (*call).schedule,
	DescribeSchedule: (*call).schedule,
	DeleteSchedule:   (*call).schedule,
	DropTimes:        (*call).schedule,
	Backfill:         (*call).schedule,
}

func (to *call) raise(r Request) error {
	if err := checkSegment("event", r.Handler); err != nil {
		return err
	}
	if r.Delay != 0 || !r.NotBefore.IsZero() {
		return errors.New("only workflows can delay an event")
	}
	to.path, to.changes = "/v1/events/"+url.PathEscape(r.Handler), true
	if r.OneWay {
		to.operation, to.path = Submit, to.path+"/send"
	}
	return to.setBody(r)
}

// workflow sets the path of a run.
func (to *call) workflow(r Request) error {
	if err := checkSegment("workflow", r.Kind); err != nil {
		return err
	}
	if err := CheckKey(r.Key); err != nil {
		return fmt.Errorf("invalid id of a workflow: %w", err)
	}
	to.path = "/v1/workflows/" + url.PathEscape(r.Kind) + "/" + url.PathEscape(r.Key)
	return nil
}

// start sets the id of the run, so that a repeat finds the same run. A start that may
// refuse or replace another run needs a session, too.
func (to *call) start(r Request) error {
	if r.Key == "" {
		r.Key = RunID(r.Kind, r.IdempotencyKey)
	}
	if err := to.workflow(r); err != nil {
		return err
	}
	query := delayParameters(r)
	for name, values := range waitParameters(r) {
		query[name] = values
	}
	if r.OnConflict != "" {
		query.Set("on_conflict", r.OnConflict)
	}
	to.setQuery(query)
	to.changes = r.OnConflict != "" && r.OnConflict != "attach"
	return to.setBody(r)
}

func (to *call) signal(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	if err := checkSegment("signal", r.Handler); err != nil {
		return err
	}
	to.path += "/signals/" + url.PathEscape(r.Handler)
	query := delayParameters(r)
	if r.IfStarted {
		query.Set("if_started", "true")
	}
	to.setQuery(query)
	to.changes = true
	return to.setBody(r)
}

func (to *call) query(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	if err := checkSegment("query", r.Handler); err != nil {
		return err
	}
	to.path += "/queries/" + url.PathEscape(r.Handler)
	return to.setBody(r)
}

func (to *call) describe(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	query := waitParameters(r)
	setPageParameters(r, query)
	to.setQuery(query)
	to.method = http.MethodGet
	return to.setHeaders(r)
}

func (to *call) history(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	to.method, to.path = http.MethodGet, to.path+"/history"
	to.setQuery(runParameters(r))
	return to.setHeaders(r)
}

func (to *call) progress(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	to.method, to.path = http.MethodGet, to.path+"/progress"
	return to.setHeaders(r)
}

func (to *call) keptRuns(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	to.method, to.path = http.MethodGet, to.path+"/runs"
	return to.setHeaders(r)
}

// runParameters returns the parameters of a request that may name a run.
func runParameters(r Request) url.Values {
	query := url.Values{}
	if r.Run > 0 {
		query.Set("run", fmt.Sprint(r.Run))
	}
	return query
}

func (to *call) runs(r Request) error {
	if err := checkSegment("workflow", r.Kind); err != nil {
		return err
	}
	to.path = "/v1/workflows/" + url.PathEscape(r.Kind)
	to.list(r)
	return to.setHeaders(r)
}

func (to *call) control(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	to.method, to.path, to.changes = http.MethodPost, to.path+"/"+string(to.operation), true
	return to.setHeaders(r)
}

func (to *call) restart(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	to.path, to.changes = to.path+"/restart", true
	query := runParameters(r)
	if r.Step > 0 {
		query.Set("from", stepParameter(r.Step))
	}
	for name, set := range map[string]bool{"force": r.Force, "drop_signals": r.DropSignals, "restart_children": r.RestartChildren} {
		if set {
			query.Set(name, "true")
		}
	}
	if r.CompletedChildren != "" {
		query.Set("completed_children", r.CompletedChildren)
	}
	if len(r.Body) > 0 {
		query.Set("dry_run", "false") // so the server takes no member of the input for an option
	}
	to.setQuery(query)
	return to.setBody(r)
}

func (to *call) promise(r Request) error {
	if err := checkSegment("promise", r.Promise); err != nil {
		return err
	}
	to.path = "/v1/promises/" + url.PathEscape(r.Promise) + "/" + string(to.operation)
	to.changes = true
	return to.setBody(r)
}

// awaitRun sends a Start or Describe request, and then Describe requests until the run
// has ended: a server answers before the end if it takes long.
func (c *httpConn) awaitRun(ctx context.Context, r Request) (Reply, error) {
	if r.Operation == Start && r.Key == "" {
		r.Key = RunID(r.Kind, r.IdempotencyKey)
	}
	again := Request{Operation: Describe, Kind: r.Kind, Key: r.Key, Wait: true}
	policy, _ := msg.ConflictPolicyNamed(strings.ToLower(r.OnConflict))
	if r.Operation == Start && policy.Renews() { // only its key tells its run from a later one
		r.IdempotencyKey = cmp.Or(r.IdempotencyKey, RunID(r.Kind, ""))
		again = r
		again.Deadline = time.Time{}
	}
	reply, err := c.invokeOnce(ctx, &r)
	for err == nil && isRunning(reply) {
		retry.Sleep(ctx, retry.PauseFirst) // for a server that answers at once
		reply, err = c.invokeOnce(ctx, &again)
	}
	return reply, err
}

// isRunning reports whether the answer describes a run that has not ended.
func isRunning(reply Reply) bool {
	// Most runs have completed, and encoding/json would take longer to skip a result than its decoding takes.
	if _, completed := answer.CompletedResult(reply.Body); completed {
		return false
	}

	var run answer.Workflow
	return json.Unmarshal(reply.Body, &run) == nil && (run.Status == "running" || run.Status == "scheduled")
}
