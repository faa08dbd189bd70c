package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (to *call) raise(r Request) error {
	if r.Delay != 0 || !r.NotBefore.IsZero() {
		return errors.New("only workflows can delay an event")
	}
	if r.OneWay {
		to.operation, to.target.Row = Submit, operations.SubmitEvent
	}
	return to.setBody(r)
}

func (to *call) start(r Request) error {
	query := delayParameters(r)
	for name, values := range waitParameters(r) {
		query[name] = values
	}
	if r.OnConflict != "" {
		query.Set("on_conflict", r.OnConflict)
	}
	to.target.Query = query

	// The id shows a repeat. Only a start that may refuse or replace another run needs a session, too.
	if r.OnConflict == "" || r.OnConflict == "attach" {
		to.effect = operations.SelfIdentified
	}
	return to.setBody(r)
}

func (to *call) signal(r Request) error {
	query := delayParameters(r)
	if r.IfStarted {
		query.Set("if_started", "true")
	}
	to.target.Query = query
	return to.setBody(r)
}

func (to *call) describe(r Request) error {
	query := waitParameters(r)
	setPageParameters(r, query)
	to.target.Query = query
	return to.setHeaders(r)
}

func (to *call) history(r Request) error {
	to.target.Query = runParameters(r)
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
	to.target.Query = url.Values{}
	setPageParameters(r, to.target.Query)
	if r.Status != "" {
		to.target.Query.Set("status", r.Status)
	}
	return to.setHeaders(r)
}

func (to *call) restart(r Request) error {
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
	to.target.Query = query
	return to.setBody(r)
}

// awaitRun sends a Start or Describe request, and then further requests until the run
// has ended: a server answers before the end if it takes long.
func (c *httpConn) awaitRun(ctx context.Context, r Request) (Reply, error) {
	if r.Operation == Describe {
		reply, err := c.invokeOnce(ctx, &r)
		return c.repeatWhileRunning(ctx, describeAtEnd(&r), reply, err)
	}

	if r.Key == "" {
		r.Key = RunID(r.Kind, r.IdempotencyKey)
	}
	policy, _ := msg.ConflictPolicyNamed(strings.ToLower(r.OnConflict))
	waitsByKey := policy.Renews() || policy == msg.ConflictReplace // only its key tells its run from a later one
	if waitsByKey {
		r.IdempotencyKey = cmp.Or(r.IdempotencyKey, RunID(r.Kind, ""))
	}
	reply, err := c.invokeOnce(ctx, &r)

	r.Deadline = time.Time{}
	switch {
	case err != nil || !isRunning(reply):
		return reply, err
	case !policy.Renews() && namesNoRun(runIn(reply)):
		return c.repeatWhileRunning(ctx, describeAtEnd(&r), reply, nil)
	case waitsByKey:
		return c.repeatWhileRunning(ctx, r, reply, nil)
	}
	return c.followRun(ctx, r, runIn(reply))
}

// namesNoRun reports whether the answer to a start has neither a run nor an invocation. A node of release 0.10.0 gives that
// answer after the run has expired. Repeating the start would go on until its key expires, and would then begin another run.
func namesNoRun(run answer.Workflow) bool { return run.Run == 0 && run.InvocationID == "" }

func describeAtEnd(r *Request) Request {
	return Request{Operation: Describe, Kind: r.Kind, Key: r.Key, Wait: true}
}

// repeatWhileRunning sends a request for as long as the last answer shows an open run.
func (c *httpConn) repeatWhileRunning(ctx context.Context, again Request, reply Reply, err error) (Reply, error) {
	for err == nil && isRunning(reply) {
		retry.Sleep(ctx, retry.PauseFirst) // for a server that answers at once
		reply, err = c.invokeOnce(ctx, &again)
	}
	return reply, err
}

// followRun waits for the open run of a start by its id. Between two requests the id may get another run, or lose
// its run. The start then decides: see docs/design/starts-and-signals.md#the-result-of-a-start.
func (c *httpConn) followRun(ctx context.Context, start Request, own answer.Workflow) (Reply, error) {
	invocation := own.InvocationID
	for {
		retry.Sleep(ctx, retry.PauseFirst) // for a server that answers at once
		reply, err := c.invokeOnce(ctx, new(describeAtEnd(&start)))
		if failure, ok := errors.AsType[*Error](err); err != nil && (!ok || failure.Code != msg.CodeNotFound) {
			return reply, err
		}

		// Each pass of a loop has a new number, but these two stay. A scheduled run gets its time when it begins.
		present := runIn(reply)
		hasSameTime := own.StartedAt.IsZero() || present.StartedAt.Equal(own.StartedAt)
		isOwn := err == nil && present.RunCount == own.RunCount && hasSameTime
		switch {
		case isOwn:
		case start.IdempotencyKey != "":
			reply, err = c.invokeOnce(ctx, &start)
			present = runIn(reply)
		case invocation != "":
			reply, err = c.describeInvocation(ctx, &start, invocation)
		}
		if err != nil || !isRunning(reply) {
			return reply, err
		}

		if start.IdempotencyKey != "" && namesNoRun(present) {
			return c.repeatWhileRunning(ctx, describeAtEnd(&start), reply, nil)
		}

		// A start that still has no result waits for the present run, which may be a restart.
		own = present
	}
}

// describeInvocation returns the status of a start's invocation as that of a run.
func (c *httpConn) describeInvocation(ctx context.Context, start *Request, id string) (Reply, error) {
	reply, err := c.invokeOnce(ctx, &Request{Operation: Result, InvocationID: id})
	if err != nil {
		return reply, err
	}

	// The status, the result and the error have the same names in both answers.
	run := runIn(reply)
	run.ID = start.Key
	run.Name = start.Kind
	run.InvocationID = id
	switch e := run.Error; {
	case run.Status == msg.StatusPending.String():
		run.Status = msg.WorkflowRunning.String()
	case e != nil && e.Code == msg.CodeCancelled:
		run.Status = msg.WorkflowCancelled.String()
	}
	reply.InvocationID = id
	reply.Body, err = answer.Encode(&run)
	return reply, err
}

// runIn returns the run that an answer describes, or the zero value.
func runIn(reply Reply) (run answer.Workflow) {
	_ = json.Unmarshal(reply.Body, &run) // the caller of Invoke reports a malformed answer
	return run
}

// isRunning reports whether the answer describes a run that has not ended.
func isRunning(reply Reply) bool {
	// Most runs have completed, and encoding/json would take longer to skip a result than its decoding takes.
	if _, completed := answer.CompletedResult(reply.Body); completed {
		return false
	}

	status := runIn(reply).Status
	return status == "running" || status == "scheduled"
}
