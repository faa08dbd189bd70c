// Package tally keeps the harm and the times that a drill observes, with the steps of its deployments.
//
// Invariants:
//
//  1. Each finding has a time, and the steps that were under way since its work began.
//  2. A tally grows with its steps and findings, and not with the number of measured times.
package tally

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Harm is a kind of finding. A day without faults has none.
type Harm string

// The kinds of harm.
const (
	FailedRequest    Harm = "failed requests"
	FailedRun        Harm = "failed runs"
	UnknownOutcome   Harm = "unknown outcomes"
	RepeatedActivity Harm = "repeated activities"
	WrongBooks       Harm = "errors in the books"
	FailedStep       Harm = "failed stops and starts"
	LoggedError      Harm = "errors in the log"
)

// Harms has all kinds of harm, in the order of a report.
var Harms = []Harm{FailedRequest, FailedRun, UnknownOutcome, RepeatedActivity, WrongBooks, FailedStep, LoggedError}

// Clock formats a time so that it can be found in the logs.
func Clock(at time.Time) string { return at.Format("15:04:05.000") }

// Finding is one case of harm.
type Finding struct {
	Harm   Harm
	Began  time.Time // of the harmed work
	Period string    // from then until the finding, with its steps
	Text   string
}

// String returns the period and the text.
func (f Finding) String() string { return f.Period + " " + f.Text }

type step struct {
	began time.Time
	name  string
}

// Tally is the record of one day. It is safe for concurrent use.
type Tally struct {
	report func(Finding)

	mu       sync.Mutex
	steps    []step
	findings map[Harm][]Finding
	times    map[string]*histogram
	warnings map[string]int
}

// New returns an empty tally, which reports each finding at once, on the goroutine that adds it.
func New(report func(Finding)) *Tally {
	return &Tally{
		report:   report,
		steps:    []step{{name: "before the first deployment"}},
		findings: map[Harm][]Finding{},
		times:    map[string]*histogram{},
		warnings: map[string]int{},
	}
}

// Begin notes a step of the operator. It lasts until the next one.
func (t *Tally) Begin(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.steps = append(t.steps, step{time.Now(), name})
}

// During describes a period with its steps.
func (t *Tally) During(from, until time.Time) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var names []string
	for i, s := range t.steps {
		over := i+1 < len(t.steps) && !t.steps[i+1].began.After(from)
		if !over && !s.began.After(until) {
			names = append(names, s.name)
		}
	}
	if len(names) > 4 {
		names = []string{names[0], names[1], "…", names[len(names)-1]}
	}
	return fmt.Sprintf("%s to %s [%s]", Clock(from), Clock(until), strings.Join(names, "; "))
}

// Add counts harm to work that began at a time.
func (t *Tally) Add(harm Harm, began time.Time, format string, arguments ...any) {
	finding := Finding{Harm: harm, Began: began, Period: t.During(began, time.Now()), Text: fmt.Sprintf(format, arguments...)}
	t.report(finding)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.findings[harm] = append(t.findings[harm], finding)
}

// Findings returns the findings of a kind, in the order in which they were made.
func (t *Tally) Findings(harm Harm) []Finding {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.findings[harm])
}

// Warn counts a warning in a log.
func (t *Tally) Warn(message string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.warnings[message]++
}

// Warnings returns the number of warnings for each message.
func (t *Tally) Warnings() map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.warnings)
}
