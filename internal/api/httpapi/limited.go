package httpapi

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// limitedDoor applies the limits of a caller that the path of a request cannot decide.
type limitedDoor struct{ Door }

// Do implements Door.
func (d limitedDoor) Do(ctx context.Context, r *msg.Request) msg.Reply {
	caller := access.CallerFrom(ctx)
	if caller == nil || caller.Only == nil && caller.Prefix == "" {
		return d.Door.Do(ctx, r)
	}
	if r.Operation == msg.OperationRaise && caller.Prefix != "" {
		if err := d.checkEvent(caller, r); err != nil {
			return msg.Reply{Err: err}
		}
	}
	target, starts := r.Target, r.Operation == msg.OperationSubmit && r.Mode == msg.ModeWorkflow
	reply := d.Door.Do(ctx, r)
	if starts && reply.Err != nil && reply.Err.Code == msg.CodeConflict && !caller.HasWhole(target.Kind) { // the text quotes the run's input
		reply.Err = msg.Errorf(msg.CodeConflict, "%s already exists, and this start conflicts with it: use another id", target)
	}
	for i := range reply.Pending { // no other reply shares the list
		x := &reply.Pending[i]
		x.Holders = slices.DeleteFunc(slices.Clone(x.Holders), func(h msg.LockHolder) bool { return !caller.Covers(h.Holder.Workflow.Key) })
		if x.Task != nil && !caller.Covers(x.At.Key) { // the target of its function's call
			x.At = msg.Ref{}
		}
	}
	return reply
}

// checkEvent returns an error unless all entities of an event have the caller's prefix.
func (d limitedDoor) checkEvent(caller *access.Caller, r *msg.Request) *msg.Error {
	refs := r.Refs
	for _, event := range d.Describe().Events {
		if event.Name == r.Handler && event.Touches != nil && len(refs) == 0 {
			var err *msg.Error
			if refs, err = event.Touches(r.Payload); err != nil {
				return err
			}
		}
	}
	if len(refs) == 0 || slices.ContainsFunc(refs, func(ref msg.Ref) bool { return !caller.Covers(ref.Key) }) {
		return msg.Errorf(msg.CodeDenied, "event %.100q: %v", r.Handler, caller.PrefixError())
	}
	return nil
}

// readsHistory reports whether the caller of a request may read the histories of a workflow.
func readsHistory(ctx context.Context, workflow string) bool {
	caller := access.CallerFrom(ctx)
	return caller == nil || caller.HasWhole(workflow)
}

// watchedStatus has the members of an answer.StepPage that the description of a run shows, too. A
// new member of that page is left out until it is listed here.
type watchedStatus struct {
	answer.Workflow
	Version       uint64        `json:"version"`
	Steps         []watchedStep `json:"steps"`
	AwaitsSignals []string      `json:"awaits_signals,omitempty"`
}

type watchedStep struct {
	Number    uint64              `json:"number"`
	Kind      string              `json:"kind"`
	Name      string              `json:"name,omitempty"`
	StartedAt time.Time           `json:"started_at"`
	Pending   *client.PendingStep `json:"pending"`
}

// onlyStatus removes the history from the answer to a watcher of a run.
func onlyStatus(page []byte) ([]byte, *msg.Error) {
	var status watchedStatus
	err := json.Unmarshal(page, &status)
	if err == nil {
		status.Steps = slices.DeleteFunc(status.Steps, func(s watchedStep) bool { return s.Pending == nil })
		page, err = answer.Encode(&status)
	}
	if err != nil {
		return nil, msg.Errorf(msg.CodeFailed, "write the status of the run: %v", err)
	}
	return page, nil
}
