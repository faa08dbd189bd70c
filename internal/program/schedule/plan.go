package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

const (
	// DelayMax bounds how far ahead a message or reminder may lie: a hundred years. Times
	// are nanoseconds in 64 bits and end in the year 2262.
	DelayMax = 100 * 365 * 24 * time.Hour
	// catchUpMin is the shortest catch-up. Each turn is a little late, and a shorter one would skip
	// times without any outage.
	catchUpMin = time.Second
)

// The overlap policies. The state has allow as an empty text.
const (
	allow  = "allow"
	skip   = "skip"
	wait   = "wait"
	cancel = "cancel"
)

// Overlaps returns the names of the overlap policies.
func Overlaps() []string { return []string{allow, skip, wait, cancel} }

// Plan is a rule with policies. The rule is a time: once, After a delay or At a time, or again and
// again. The zero value is now.
type Plan struct {
	After  time.Duration
	At     time.Time     // zero: After counts
	Repeat *msg.Schedule // nil: once
	Policy
	Err error // of making the plan
}

// Policy decides which times of a rule run, and when. See holdfast.Plan.
//
// Its fields are stored in State, and DecodeState ignores unknown fields. So a node of the last release would accept a
// schedule with a new field, and drop the option silently. A new field has to wait for newer msg.Rules.
type Policy struct {
	Overlap string        `json:"overlap,omitempty"`
	CatchUp time.Duration `json:"catch_up,omitempty"`
	Jitter  time.Duration `json:"jitter,omitempty"`
}

// normal returns the policy as the state has it.
func (p Policy) normal() Policy {
	if p.Overlap == allow {
		p.Overlap = ""
	}
	return p
}

func (p Policy) check() error {
	switch {
	case p.Overlap != "" && !slices.Contains(Overlaps(), p.Overlap):
		return fmt.Errorf("unknown overlap policy %.100q: want one of %s", p.Overlap, strings.Join(Overlaps(), ", "))
	case p.CatchUp != 0 && p.CatchUp < catchUpMin, p.CatchUp > DelayMax:
		return fmt.Errorf("the catch-up is %v: want 0, or from %v to a hundred years", p.CatchUp, catchUpMin)
	case p.Jitter < 0, p.Jitter > DelayMax:
		return fmt.Errorf("the jitter is %v: want from 0 to a hundred years", p.Jitter)
	}
	return nil
}

// CheckDelay returns an error if a delay or a time is out of bounds.
func CheckDelay(now msg.Time, after time.Duration, at time.Time) error {
	switch {
	case after < 0:
		return fmt.Errorf("delay %v is negative", after)
	case after > DelayMax, at.Sub(now.Std()) > DelayMax:
		return errors.New("the time is more than a hundred years ahead")
	}
	return nil
}

// Next returns when the rule is first due, counted from now, and how it repeats.
func (p *Plan) Next(now msg.Time) (due msg.Time, repeat msg.Schedule, err error) {
	switch {
	case p.Err != nil:
		return 0, repeat, p.Err
	case p.Repeat == nil:
		return max(now.Add(p.After), msg.TimeOf(p.At)), repeat, CheckDelay(now, p.After, p.At)
	case p.Repeat.IsZero():
		return 0, repeat, errEmptyRule
	}
	repeat = *p.Repeat
	if err := repeat.Validate(); err != nil {
		return 0, repeat, err
	}
	switch {
	case repeat.Every > DelayMax:
		return 0, repeat, fmt.Errorf("period %v is more than a hundred years", repeat.Every)
	case repeat.Every > 0:
		return now.Add(repeat.Every), repeat, nil
	}
	return repeat.Next(now, 0), repeat, nil
}

var errEmptyRule = fmt.Errorf("it has no time: Every needs a period of at least %v, Cron a text with five fields", msg.EveryMin)

// Check returns an error if the plan is invalid.
func (p *Plan) Check(now msg.Time) error {
	if _, _, err := p.Next(now); err != nil {
		return err
	}
	if p.Repeat != nil {
		if err := checkDays(*p.Repeat); err != nil {
			return err
		}
	}
	return p.Policy.check()
}

// rule returns the same text for equal rules, and for no others. It is stored.
func (p *Plan) rule() string {
	switch {
	case p.Repeat != nil && p.Repeat.Cron != "":
		return "cron " + p.Repeat.Cron
	case p.Repeat != nil:
		return "every " + p.Repeat.Every.String()
	case p.At.IsZero():
		return "after " + p.After.String()
	}
	return "at " + p.At.UTC().Format(time.RFC3339Nano)
}

// repeatOf returns how a stored rule repeats. It is zero for a single time.
func repeatOf(rule string) (repeat msg.Schedule) {
	switch word, rest, _ := strings.Cut(rule, " "); word {
	case "cron":
		repeat.Cron = rest
	case "every":
		repeat.Every, _ = time.ParseDuration(rest) // Plan.rule has written it
	}
	return repeat
}

// CheckID returns an error if a schedule of a workflow cannot have an id.
func CheckID(workflow, id string) error {
	if id == "" {
		return errors.New("the id is empty")
	}
	if err := msg.ValidKey(Key(workflow, id)); err != nil {
		return err
	}
	if a, err := invoke.ParseAddress(workflow); err == nil {
		id = a.Service + "/" + id // it may become the key of a service's workflow
	}
	return msg.ValidKey(msg.ScheduledRunID(id, 1)) // the longest
}

// dueOf returns the time in the id of a run.
func dueOf(runID string) msg.Time {
	due, _ := time.Parse(time.RFC3339Nano, runID[strings.LastIndexByte(runID, '@')+1:]) // msg.ScheduledRunID has written it
	return msg.TimeOf(due)
}
