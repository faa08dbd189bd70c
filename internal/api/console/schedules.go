package console

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// agenda is the data of the screen of schedules and timers.
type agenda struct {
	Schedules []schedule  `json:"schedules"`
	Next      string      `json:"next"` // cursor of the schedules
	Timers    []timerList `json:"timers"`
}

type schedule struct {
	answer.Schedule
	Last *answer.Workflow `json:"last,omitempty"` // nil if it is not kept any more
}

// Runs returns the workflow of the schedule's runs.
func (s schedule) Runs() string { return workflowOf(s.Workflow) }

// workflowOf returns the workflow of the runs with a name, which may be the address of a service's handler.
func workflowOf(name string) string {
	if invoke.IsAddress(name) {
		return invoke.Kind
	}
	return name
}

// TimeLayout returns the form of the next times, which has seconds if one of them does.
func (s schedule) TimeLayout() string {
	if slices.ContainsFunc(s.Times, func(t time.Time) bool { return t.Second() != 0 }) {
		return "Mon 2 Jan 2006 15:04:05 Z07:00"
	}
	return "Mon 2 Jan 2006 15:04 Z07:00"
}

// RunList returns the address of the list of the schedule's runs.
func (s schedule) RunList() string { return set(ui("workflows"), "name", s.Workflow, "schedule", s.ID) }

// runSchedule compares the input itself, because the server has no precondition for it.
func runSchedule(v *visit, form url.Values) (*plan, error) {
	p, err := schedules.action("run", plan{Command: "Run %s now", done: "Started a run of %s", report: reportRunNow,
		Effect: "If a run is open, the overlap policy applies: with wait or skip the new run waits for it, and with cancel it cancels it. The time of the next run does not change."})(v, form)
	if err != nil {
		return nil, err
	}
	if len(p.Subjects) != 1 {
		return nil, refuse(http.StatusBadRequest, "nothing was done: choose one schedule")
	}

	p.check = func(v *visit) error {
		now, err := lookAtSchedule(v, form, p)
		switch {
		case err != nil:
			return refuse(problemOf(err).Status, "read the input of the schedule: %v", err)
		case now.InputHash != p.Shown.InputHash:
			return refuse(http.StatusConflict, "the input of %s has changed since the question: choose Run now again to see it", targetOf(form))
		}
		return nil
	}
	return p, nil
}

// lookAtSchedule shows the input that a run of a schedule gets.
func lookAtSchedule(v *visit, form url.Values, _ *plan) (*shown, error) {
	t := targetOf(form)
	whole := *v.api
	whole.asJSON = true // two inputs may have the same outline

	var s answer.Schedule
	if err := whole.get(v1("schedules", t.kind, t.key), &s); err != nil {
		return nil, err
	}

	words := "has this input:"
	if !s.Stored {
		words = "has the input that the code gives it."
	} else if len(s.Input) == 0 {
		words = "has no input."
	}
	return &shown{
		Lines: []string{exactly(t.kind, t.key) + " " + words}, Input: show.Cut(resultBytesMax, string(s.Input)),
		InputHash: fmt.Sprintf("%t %x", s.Stored, sha256.Sum256(s.Input)),
	}, nil
}

// reportRunNow does not claim a start if the run waits for its turn.
func reportRunNow(_ string, body []byte) string {
	var s answer.Schedule
	if json.Unmarshal(body, &s) != nil || s.Waiting == 0 {
		return ""
	}
	text := "The run of " + target{s.Workflow, s.ID}.String() + " waits"
	if s.Running != "" {
		text += " for the end of " + show.ID(s.Running)
	}
	return text
}

// connectionClauses counts the sources and sinks of an overview, and its schedules and subscriptions.
func connectionClauses(list []answer.Connection) (clauses []clause) {
	targets := 0
	for _, c := range list {
		if c.IsTarget() {
			targets++
		}
	}
	if others := len(list) - targets; others > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: hasProblem, Count: others})
	}
	if targets > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: "held", Count: targets})
	}
	return clauses
}

type timerList struct {
	answer.TimerPage
	Type string `json:"type"`
}

// schedules shows a page of the schedules and the next timers of each type, or a page of the timers
// with the parameter "type".
func (v *visit) schedules(p *page, _ []string) error {
	a := &agenda{Timers: []timerList{{Type: answer.TimerReminder}, {Type: answer.TimerStep}, {Type: answer.TimerMessage}}}
	p.Data, p.Live = a, p.Address
	rows, after := rowsPerGroup, ""
	if only := spelling.Fold(p.Query.Get("type")); only != "" {
		a.Timers, rows, after = []timerList{{Type: only}}, rowsPerPage, p.Query.Get("after")
	} else if err := v.api.get(pass(set(v1("schedules"), "limit", rowsPerPage), p.Query, "name", "after"), a); err != nil {
		return err
	}
	for i := range a.Schedules {
		s := &a.Schedules[i]
		if s.LastRun == "" {
			continue
		}
		if err := v.api.get(set(v1("workflows", s.Runs(), s.LastRun, "steps"), "limit", 1), &s.Last); v.api.ifAvailable(err) != nil {
			return err
		}
	}
	for i, list := range a.Timers {
		if err := v.api.get(set(v1("timers"), "type", list.Type, "limit", rows, "after", after), &a.Timers[i]); err != nil {
			return err
		}
	}
	return nil
}
