package answer

import (
	"encoding/json"
	"time"
)

// Schedules is a page of the schedules of the code and the stored ones.
type Schedules struct {
	Coverage
	Schedules []Schedule `json:"schedules"`
	Next      string     `json:"next"` // cursor of the next page; empty on the last
}

// Schedule starts runs of a workflow by the clock.
type Schedule struct {
	Workflow string    `json:"workflow"`
	ID       string    `json:"id"`
	Rule     string    `json:"schedule"` // such as "every 1h0m0s" or "cron 0 3 * * *"
	Paused   bool      `json:"paused,omitempty"`
	LastRun  string    `json:"last_run,omitempty"` // its id
	Next     time.Time `json:"next,omitzero"`      // in UTC, without jitter

	Times   []time.Time     `json:"times,omitempty"`  // Next and some that follow, with the offsets of the zone
	Zone    string          `json:"zone,omitempty"`   // of a cron expression; empty means UTC
	Stored  bool            `json:"stored,omitempty"` // it was made at run time
	Overlap string          `json:"overlap,omitempty"`
	CatchUp string          `json:"catch_up,omitempty"`
	Jitter  string          `json:"jitter,omitempty"`
	Input   json.RawMessage `json:"input,omitempty"` // of a stored schedule; not in lists

	// Monthly and Time are those of a Plan with the same times as the rule, if there is one.
	Monthly int    `json:"monthly,omitempty"`
	Time    string `json:"time,omitempty"`
	Note    string `json:"note,omitempty"` // about a rule that may be a mistake

	Running   string `json:"running,omitempty"`    // id of the run whose end it awaits
	Waiting   int64  `json:"waiting,omitempty"`    // times that are due and have not started
	Skipped   int64  `json:"skipped,omitempty"`    // times that its policies or an operator have left out
	LastError string `json:"last_error,omitempty"` // of the last run whose end it has awaited
	Problem   string `json:"problem,omitempty"`    // needs an operator
}

// Plan is the body of a request that stores a schedule. It has one of Cron, Monthly, Every, At and After.
// Durations are as in "1h30m".
type Plan struct {
	Cron      string          `json:"cron,omitempty"`
	Monthly   *int            `json:"monthly,omitempty"` // a day of the month; a shorter month has its last day instead
	Time      string          `json:"time,omitempty"`    // of Monthly, as in "09:00"; default midnight
	Zone      string          `json:"zone,omitempty"`
	Every     string          `json:"every,omitempty"`
	At        string          `json:"at,omitempty"` // RFC 3339
	After     string          `json:"after,omitempty"`
	Overlap   string          `json:"overlap,omitempty"`
	CatchUp   string          `json:"catch_up,omitempty"`
	Jitter    string          `json:"jitter,omitempty"`
	Input     json.RawMessage `json:"input,omitempty"`
	InputData *Data           `json:"input_data,omitempty"` // in place of Input, for a workflow with a codec
}

// Period is the times of a backfill. Both ends are included, and a zero Until means now.
type Period struct {
	From   time.Time `json:"from"`
	Until  time.Time `json:"until,omitzero"`
	DryRun bool      `json:"dry_run,omitempty"` // only count the times
}

// Backfilled is the answer to a backfill.
type Backfilled struct {
	Times int64 `json:"times"` // of the schedule in the period

	Until time.Time `json:"until,omitzero"` // of a dry run: the end of the period that it has counted
}
