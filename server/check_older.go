package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file checks a server of release 0.3.0 or earlier, which has no inventory.

// olderStatesMax limits the entities of each kind that are checked, because each needs a request.
const olderStatesMax = 100

// olderGaps is the warning of each such check.
var olderGaps = fmt.Sprintf("the server is of release 0.3.0 or earlier, so this check has left out scheduled and queued runs, waiting messages and signals, "+
	"reminders, stored schedules, inputs of pending activities, events of topics, dead letters, states with versions or codecs, "+
	"and all but the first %d states of each kind; check a copy of the data with --data", olderStatesMax)

// checkOlder checks the journals and the first states. It ignores those that go in the meantime.
func (c *check) checkOlder(ctx context.Context, r remote) error {
	c.add(msg.Ref{}, finding{Warning: true, Problem: olderGaps})
	var document struct{ Paths map[string]json.RawMessage }
	err := r.get(ctx, "/openapi.json", &document)
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		resource, name, _ := strings.Cut(strings.TrimPrefix(path, "/v1/"), "/")
		switch {
		case err != nil || name == "" || strings.ContainsAny(name, "/{"):
		case resource == "workflows":
			err = c.checkOlderRuns(ctx, r, name)
		case resource == "entities":
			err = c.checkOlderStates(ctx, r, name)
		}
	}
	return err
}

func (c *check) checkOlderStates(ctx context.Context, r remote, name string) error {
	var page answer.KeyPage
	if err := r.get(ctx, fmt.Sprintf("/v1/entities/%s?limit=%d", name, olderStatesMax), &page); err != nil {
		return err
	}
	for _, key := range page.Entities {
		c.states++
		of, kind := msg.Ref{Kind: name, Key: key}, c.kinds[name]
		if kind == nil {
			c.addUnknownKind(of, name)
			continue
		}
		var entity answer.Entity
		if err := r.get(ctx, "/v1/entities/"+name+"/"+url.PathEscape(key), &entity); err != nil && !errors.Is(err, errNotThere) {
			return err
		}
		c.values.ShownState(of, entity.State)
	}
	return nil
}

func (c *check) checkOlderRuns(ctx context.Context, r remote, name string) error {
	c.forms[name] = msg.FormWorkflow
	for after, more := "", true; more; more = after != "" {
		var page answer.WorkflowPage
		if err := r.get(ctx, "/v1/workflows/"+name+"?status=running&after="+url.QueryEscape(after), &page); err != nil {
			return err
		}
		for _, run := range page.Workflows {
			if err := c.checkOlderRun(ctx, r, msg.Ref{Kind: name, Key: run.ID}); err != nil && !errors.Is(err, errNotThere) {
				return err
			}
		}
		after = page.Next
	}
	return nil
}

func (c *check) checkOlderRun(ctx context.Context, r remote, of msg.Ref) error {
	var history answer.History[client.PendingStep]
	err := r.get(ctx, "/v1/workflows/"+of.Kind+"/"+url.PathEscape(of.Key)+"/history?journal=true", &history)
	if err != nil || history.Status != msg.WorkflowRunning.String() || history.TailCall != nil {
		return err
	}
	c.steps = map[msg.Ref][]msg.Step{}
	c.forgetAllBut(of)
	c.checkRun(ctx, of, &msg.Workflow{Run: msg.Index(history.Run), Status: msg.WorkflowRunning}, msg.Journal(history.Journal))
	ended := map[msg.StepNumber]bool{}
	for _, item := range history.Journal {
		entry, _ := msg.DecodeEntry(item) // checkRun has reported the error
		for _, d := range entry.Deliveries {
			ended[d.Step] = ended[d.Step] || d.Kind == msg.DeliveryOutcome
		}
	}
	for n, step := range c.steps[of] {
		if step.Kind == msg.StepActivity && !ended[msg.StepNumber(n+1)] && !c.activities[step.Name] {
			c.addUnknown(of, program.UnknownActivity, "", step.Name)
		}
	}
	return nil
}
