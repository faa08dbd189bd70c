package answer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// RunFilter is the body of the operation client.FindRuns. A zero member selects all runs.
type RunFilter struct {
	Prefix    string    `json:"prefix,omitempty"`
	Schedule  string    `json:"schedule,omitempty"`
	Open      bool      `json:"open,omitempty"`
	Attribute string    `json:"attribute,omitempty"`
	Value     string    `json:"value,omitempty"` // its JSON, or the text of a string
	Since     time.Time `json:"since,omitzero"`  // of the start; both ends are included
	Until     time.Time `json:"until,omitzero"`
}

// DecodeRunFilter returns the valid filter in a body, which may be empty. Its callers may end all runs that it selects,
// so it refuses each mistake that could select more.
func DecodeRunFilter(body []byte) (f RunFilter, err error) {
	if len(body) > 0 {
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&f); err != nil {
			return f, fmt.Errorf(`the filter of runs is not {"prefix","schedule","open","attribute","value","since","until"}: %w`, err)
		}
	}
	return f, f.Check()
}

// Check returns an error if the filter is invalid.
func (f *RunFilter) Check() error {
	switch {
	case f.Attribute != "" && f.Value == "":
		return fmt.Errorf("the filter has the attribute %.100q without a value: give both, or neither", f.Attribute)
	case f.Attribute == "" && f.Value != "":
		return fmt.Errorf("the filter has the value %.100q without an attribute: give both, or neither", f.Value)
	case strings.Contains(f.Attribute, "="):
		return fmt.Errorf("the attribute of the filter is %.100q: want only its name, and the value apart", f.Attribute)
	case !f.Until.IsZero() && f.Since.After(f.Until):
		return fmt.Errorf("the filter begins at %s, after its end at %s: swap the two", f.Since.Format(time.RFC3339), f.Until.Format(time.RFC3339))
	}
	return nil
}

// Selection returns the attribute and its value as NAME=VALUE, or "".
func (f *RunFilter) Selection() string {
	if f.Attribute == "" {
		return ""
	}
	return f.Attribute + "=" + f.Value
}

// FoundRuns has the members of a RunPage that every connection returns for client.FindRuns.
type FoundRuns struct {
	Coverage
	Workflows []FoundRun `json:"workflows"`
	Next      string     `json:"next"` // a cursor; empty on the last page
}

// FoundRun is a part of a Run.
type FoundRun struct {
	ID        string    `json:"id"`
	Status    string    `json:"status"`
	StartedAt time.Time `json:"started_at,omitzero"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
}
