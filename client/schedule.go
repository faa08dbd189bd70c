package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// scheduleActions has the last segment of the path of each operation that changes a schedule without an input.
var scheduleActions = map[Operation]string{
	DropTimes:         "drop",
	PauseSchedule:     "pause",
	ResumeSchedule:    "resume",
	RunSchedule:       "run",
	RunScheduleIfIdle: "run-if-idle",
}

// schedule translates the operations on schedules.
func (to *call) schedule(r Request) error {
	if err := checkSegment("workflow", r.Kind); err != nil {
		return err
	}
	if err := CheckKey(r.Key); err != nil {
		return fmt.Errorf("invalid id of a schedule: %w", err)
	}

	to.path = "/v1/schedules/" + url.PathEscape(r.Kind) + "/" + url.PathEscape(r.Key)
	to.changes = r.Operation.Changes()
	switch r.Operation {
	case PutSchedule:
		err := to.setBody(r)
		to.method = http.MethodPut
		return err
	case DeleteSchedule:
		to.method = http.MethodDelete
	case Backfill:
		return to.backfill(r)
	case DescribeSchedule:
		to.method = http.MethodGet
	default:
		to.method, to.path = http.MethodPost, to.path+"/"+scheduleActions[r.Operation]
	}
	return to.setHeaders(r)
}

func (to *call) backfill(r Request) error {
	var period answer.Period
	if err := json.Unmarshal(r.Body, &period); err != nil {
		return fmt.Errorf(`the body of a backfill is not {"from","until"}: %w`, err)
	}
	query := url.Values{"from": {period.From.UTC().Format(time.RFC3339Nano)}}
	if !period.Until.IsZero() {
		query.Set("until", period.Until.UTC().Format(time.RFC3339Nano))
	}
	if period.DryRun {
		query.Set("dry_run", "true")
	}
	to.method, to.path = http.MethodPost, to.path+"/backfill"
	to.setQuery(query)
	return to.setHeaders(r)
}
