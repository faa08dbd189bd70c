package client

import (
	"encoding/json"
	"fmt"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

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
	to.target.Query = query
	return to.setHeaders(r)
}
