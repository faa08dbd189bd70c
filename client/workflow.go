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
