package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

var (
	dropSignals     = option{Name: "drop_signals", Label: "Leave out the signals that the run had not received before this step"}
	restartChildren = option{Name: "restart_children", Label: "Rerun children that have failed or were stopped"}
	force           = option{Name: "force", Label: "Restart even if a step that is kept was undone, or steps and compensations run again"}
	repeat          = option{Name: "force", Label: "Restart even if steps that may have taken effect run again"}

	completedChildren = option{Name: "completed_children", Label: "Completed children that may have been undone", Choices: []string{"keep", "repeat"}}
)

func restart(v *visit, form url.Values) (*plan, error) {
	p, err := runs.action("restart", plan{Command: "Restart %s", done: "Restarted %s", Options: []option{repeat, restartChildren, completedChildren}, repeats: true,
		Effect: "The present run ends, and another one begins with the same input. It does all steps again, and gets none of the earlier signals."})(v, form)
	if err == nil && len(p.Subjects) == 1 {
		p.NewInput = true
		p.calls[0].address = pass(p.calls[0].address, form, "run")
		p.calls[0].body, err = readInput(nil, form)
	}
	return p, err
}

func restartFailed(v *visit, form url.Values) (*plan, error) {
	p, err := runs.action("restart", plan{Command: "Restart %s from the failed step", done: "Restarted %s", Options: []option{repeat, completedChildren}, repeats: true,
		Effect: "Each run keeps the results of the steps before its own failure. A run that would repeat a successful step is refused."})(v, form)
	if err != nil {
		return nil, err
	}
	for i := range p.calls {
		p.calls[i].address = set(p.calls[i].address, "from", "failed", "run", form.Get("run"))
	}
	return p, nil
}

// refusals are the failures of a dry run.
type refusals struct {
	failures
	Matched int
}

// dryRestart returns the dry run of a call of a plan with force, and notes the refusals that it would get without.
func (v *visit) dryRestart(p *plan, index int) (dry answer.Bulk, err error) {
	address := set(p.calls[index].address, "dry_run", true)
	selection := []byte(p.Shown.Body)
	err = v.api.read(post(address, selection), &dry)
	switch {
	case hasStatus(err, http.StatusConflict):
		p.Refusals.Matched++
		p.Refusals.addCall(p, index, err)
	case err != nil:
		return dry, err
	default:
		p.Refusals.Matched += dry.Matched
		p.Refusals.addBulk(&dry)
		if dry.Failed == 0 {
			return dry, nil // force would change nothing
		}
	}

	var forced answer.Bulk
	err = v.api.read(post(set(address, "force", true), selection), &forced)
	if hasStatus(err, http.StatusConflict) { // a refused restart repeats nothing
		return forced, nil
	}
	return forced, err
}

// warnOfRepeats adds the steps that the restarts of a plan would repeat, if they were forced, to its warning.
// It also lists their refusals and their completed children.
func (v *visit) warnOfRepeats(p *plan) {
	var sum answer.Repeats
	p.Children = new(answer.Bulk)
	p.Refusals = new(refusals)
	for i := range p.calls {
		dry, err := v.dryRestart(p, i)
		if err != nil {
			p.Warning = fmt.Sprintf("The steps that would run again were not counted: %v. %s", err, p.Warning)
			p.Refusals = nil
			return
		}
		sum = sum.Add(dry.Repeats)
		p.Children.AddSteps(dry.Steps)
		p.Children.AddChildren(dry.Children)
		p.Children.MoreChildren += dry.MoreChildren
	}

	// The warning of such a plan has the reason, and the question cannot be answered without the option.
	if slices.ContainsFunc(p.Options, func(o option) bool { return o.Required }) {
		p.Refusals = nil
	}

	switch {
	case sum == answer.Repeats{}:
	case slices.ContainsFunc(p.Options, func(o option) bool { return o.Label == repeat.Label }):
		warning := fmt.Sprintf("With the option below, %s.", sum)
		if sum.Others > 0 {
			warning += " An activity that has panicked may run again also without it."
		}
		p.Warning = strings.TrimSpace(warning + " " + p.Warning)
	default:
		p.Warning = fmt.Sprintf("%s. %s", sum, p.Warning)
		p.Harmful = true
	}
}

// restartFrom refuses nothing itself: the server judges the restart with its options, and a second
// click plans it for the new run.
func restartFrom(v *visit, form url.Values) (*plan, error) {
	t := targetOf(form)
	from, _ := strconv.ParseUint(form.Get("step"), 10, 64) // the server refuses 0
	steps := v1("workflows", t.kind, t.key, "steps")
	var last, at stepPage
	err := cmp.Or(v.api.get(steps, &last), v.api.get(set(steps, "before", from+1, "limit", 1), &at))
	p := plan{Command: "Restart %s", done: "Restarted %s", then: ui("workflows", t.kind, t.key), Warning: restartWarning(&last, from),
		Options: []option{dropSignals, restartChildren, completedChildren}, repeats: true,
		Effect: "A new run keeps the results of the earlier steps, and does this step and all later ones again. It gets the same signals."}
	if from <= last.RestartSafe {
		p.Options = append(p.Options, repeat)
	} else {
		p.Options = append(p.Options, force)
		if len(at.Steps) > 0 && at.Steps[0].RestartHazard != "" {
			p.Warning = fmt.Sprintf("This restart is not safe: %s. One from step %d is. %s", at.Steps[0].RestartHazard, last.RestartSafe, p.Warning)
			p.Harmful, p.Options[len(p.Options)-1].Required = true, true
		}
	}
	address := set(v1("workflows", t.kind, t.key, "restart"), "from", from, "run", form.Get("run"))
	return p.about(fmt.Sprintf("%s from step %d", t, from), post(address, nil)), err
}

// namesShown limits the steps that a warning names.
const namesShown = 5

// restartWarning names the steps whose effects may surprise after a restart from a step.
func restartWarning(last *stepPage, from uint64) (warning string) {
	var later []string
	var child, timer string
	for _, s := range last.Steps {
		switch {
		case s.Kind == "timer" && s.Number < from && !endsBefore(s, last.Steps, from):
			timer = "An earlier timer keeps its time: if that has passed, the timer may now win against an answer. "
		case s.Kind == "child" && s.Number >= from:
			child = "A running child is cancelled, and a child with the same id returns its old result or error, unless it is rerun. "
		}
		if s.Number > from && from > 1 && s.Compensation == nil && s.Kind != "timer" && s.Kind != "promise" {
			later = append(later, cmp.Or(s.Name, s.Kind))
		}
	}

	warning = timer + child
	if len(later) == 0 {
		return warning
	}
	return warning + fmt.Sprintf("The run has taken later steps, the last: %s. If one has undone an earlier step, as a refund does, restart from that earlier step.",
		strings.Join(later[max(len(later)-namesShown, 0):], ", "))
}

// endsBefore reports whether a step had its outcome when another one began.
func endsBefore(s step, all []step, number uint64) bool {
	return s.Outcome != nil && slices.ContainsFunc(all, func(other step) bool { return other.Number == number && !other.StartedAt.Before(s.Outcome.Time) })
}
