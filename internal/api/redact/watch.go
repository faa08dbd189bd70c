package redact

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

// WatchedRun returns the answer to a watcher of a run. It removes the history unless the caller may read it.
func WatchedRun(ctx context.Context, workflow string, page []byte) ([]byte, *msg.Error) {
	if caller := access.CallerFrom(ctx); caller == nil || caller.HasWhole(workflow) {
		return page, nil
	}
	return onlyStatus(page)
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
		for _, s := range status.Steps {
			s.Pending.Label = ""
		}
		page, err = answer.Encode(&status)
	}
	if err != nil {
		return nil, msg.Errorf(msg.CodeFailed, "write the status of the run: %v", err)
	}
	return page, nil
}
