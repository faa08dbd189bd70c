package answer

import (
	"fmt"
	"slices"
)

// Origin is the source of a signal or a request. It has no caller if the server has no logins.
type Origin struct {
	Caller string  `json:"caller,omitempty"` // the login
	Sender *Target `json:"sender,omitempty"` // the entity or workflow
	Reason string  `json:"reason,omitempty"`
}

// Lineage tells how a run came about and who has stopped it.
type Lineage struct {
	Restarted    *Restart `json:"restarted,omitempty"` // absent for the first run of an id
	CancelledBy  *Origin  `json:"cancelled_by,omitempty"`
	TerminatedBy *Origin  `json:"terminated_by,omitempty"`
}

// Restart describes the restart, or the replacing start, that began a run.
type Restart struct {
	By              *Origin `json:"by,omitempty"`
	Replaced        bool    `json:"replaced,omitempty"` // it was a start, not a restart
	From            uint64  `json:"from,omitempty"`     // the step; absent for the beginning
	Force           bool    `json:"force,omitempty"`
	DropSignals     bool    `json:"drop_signals,omitempty"`
	RestartChildren bool    `json:"restart_children,omitempty"`

	CompletedChildren string `json:"completed_children,omitempty"` // keep or repeat
}

// KeptRun is a run of an id, without its result.
type KeptRun struct {
	Workflow
	Lineage
}

// KeptRuns lists the runs of an id that are kept.
type KeptRuns struct {
	Runs []KeptRun `json:"runs"` // oldest first; the last is the present one
}

// Compensation marks a step of a function of OnFailure or Cleanup.
type Compensation struct {
	Kind   string `json:"kind"`   // on_failure or cleanup
	Undoes uint64 `json:"undoes"` // the earliest step that it may undo
}

// Repeats counts the steps that restarts would do again although they may have taken effect.
type Repeats struct {
	Activities int `json:"activities"` // that have succeeded
	Others     int `json:"others"`     // calls, messages, events, children, and activities whose result is unknown

	// DroppedSignals counts the starting signals that restarts from the beginning do not deliver again, and that are no dead letters.
	DroppedSignals int `json:"dropped_signals,omitempty"`
}

// Add returns the sum of two counts.
func (r Repeats) Add(o Repeats) Repeats {
	return Repeats{r.Activities + o.Activities, r.Others + o.Others, r.DroppedSignals + o.DroppedSignals}
}

// String returns a sentence without its full stop.
func (r Repeats) String() string {
	count := func(n int, one, many string) string {
		if n == 1 {
			return "1 " + one
		}
		return fmt.Sprint(n, " ", many)
	}
	text := count(r.Activities, "successful activity", "successful activities") + " would run again"
	if r.Others > 0 {
		text += ", and " + count(r.Others, "other step", "other steps") + " that may have taken effect"
	}
	if r.DroppedSignals > 0 {
		text += "; " + count(r.DroppedSignals, "starting signal", "starting signals") + " would be dropped, whether handled or not"
	}
	return text
}

// RepeatedStep counts the steps of one kind and name that restarts would repeat.
type RepeatedStep struct {
	Kind  string `json:"kind"`
	Name  string `json:"name"`
	Count int    `json:"count"`
}

// String returns a text such as "activity charge (3 times)".
func (s RepeatedStep) String() string {
	if s.Count == 1 {
		return s.Kind + " " + s.Name
	}
	return fmt.Sprintf("%s %s (%d times)", s.Kind, s.Name, s.Count)
}

// repeatedStepsMax bounds Bulk.Steps, which a person reads. The name of a call may contain a key.
const repeatedStepsMax = 20

// AddSteps adds steps to those that a dry run names.
func (b *Bulk) AddSteps(steps []RepeatedStep) {
	for _, step := range steps {
		at := slices.IndexFunc(b.Steps, func(s RepeatedStep) bool { return s.Kind == step.Kind && s.Name == step.Name })
		if at >= 0 {
			b.Steps[at].Count += step.Count
		} else if len(b.Steps) < repeatedStepsMax {
			b.Steps = append(b.Steps, step)
		}
	}
}

// CompletedChild is the decision of a restart about a child that the new run could call again.
type CompletedChild struct {
	Name     string `json:"name,omitempty"` // absent outside the caller's limits, like the id and the run
	ID       string `json:"id,omitempty"`
	Run      uint64 `json:"run,omitempty"`
	Decision string `json:"decision"` // keep, repeat or undecided
	Reason   string `json:"reason"`
}

// IsUndecided reports whether the child needs the operator's answer.
func (c CompletedChild) IsUndecided() bool { return c.Decision == "undecided" }

// Label names the child in a text.
func (c CompletedChild) Label() string {
	if c.Name == "" {
		return "outside your limits"
	}
	return c.Name + "/" + c.ID
}

// childrenListedMax bounds the children in the answer to a dry run, as in a page of a list.
const childrenListedMax = 1000

// AddChildren lists more children. The undecided ones come first, and then those that run again.
func (b *Bulk) AddChildren(children []CompletedChild) {
	if len(children) == 0 {
		return
	}
	order := []string{"undecided", "repeat", "keep"}
	all := slices.Concat(b.Children, children)
	slices.SortStableFunc(all, func(x, y CompletedChild) int {
		return slices.Index(order, x.Decision) - slices.Index(order, y.Decision)
	})
	b.Children = all[:min(len(all), childrenListedMax)]
	b.MoreChildren += len(all) - len(b.Children)
}
