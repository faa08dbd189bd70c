package console

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"
)

// This file keeps an action to the targets that its question has shown
// (docs/design/console.md#an-action-names-what-its-question-showed). The question reads their identities, its form carries
// them, and the confirmation passes them to the server, which refuses any other target.

// confirmedSuffix follows the name of an action in the form of its question. A node of release 0.10.0 expects it.
const confirmedSuffix = ".shown"

// action is a row of the table of actions. It has either a preview or a reason.
type action struct {
	plan    planner
	preview preview
	reason  string // why a question needs no preview
}

// preview reads the targets of a plan for its question. It may drop targets from the form, and reorder them.
type preview func(v *visit, form url.Values, p *plan) (*shown, error)

// guarded returns an action whose targets may change while its question is open.
func guarded(l preview, p planner) action { return action{plan: p, preview: l} }

// unguarded returns an action that needs no preview, for a reason.
func unguarded(reason string, p planner) action { return action{plan: p, reason: reason} }

// shown has what a question shows of its targets. It travels in the form, because another node may get the confirmation.
type shown struct {
	Lines   []string `json:"lines,omitempty"`
	LeftOut []string `json:"left_out,omitempty"` // chosen rows that the action does not take, with the reasons
	Effect  string   `json:"effect,omitempty"`   // replaces that of the plan

	Preconditions []url.Values `json:"preconditions,omitempty"` // parameters, for each call
	Starts        []time.Time  `json:"starts,omitempty"`        // of the runs that those name; the passes of a loop share one
	Body          string       `json:"body,omitempty"`          // of an action on all that match: its selection
	Count         int          `json:"count,omitempty"`         // of the rows of an action on all that match

	Input     string `json:"input,omitempty"`      // of a schedule; may be cut
	InputHash string `json:"input_hash,omitempty"` // of all of it

	hasEnded bool // one of the runs
}

// Value returns Input for a template.
func (s *shown) Value() json.RawMessage { return json.RawMessage(s.Input) }

// oneTarget returns the shown of a single call with a parameter.
func oneTarget(line, parameter, value string) *shown {
	return &shown{Lines: []string{line}, Preconditions: []url.Values{{parameter: {value}}}}
}

// shownIn returns the shown of a form, which is empty before the preview.
func shownIn(form url.Values) (*shown, error) {
	s := new(shown)
	if form.Has("shown") && json.Unmarshal([]byte(form.Get("shown")), s) != nil {
		return nil, errDamagedForm
	}
	return s, nil
}

var errDamagedForm = refuse(http.StatusBadRequest, "nothing was done: the form of the question is damaged, so ask again")

// ActionNames returns the names of all actions, in order. Tests use it to miss none.
func ActionNames() []string { return slices.Sorted(maps.Keys(actionTable)) }

// plannersOf returns two planners for each action: one for its question, and one for the confirmation.
func plannersOf(table map[string]action) map[string]planner {
	planners := map[string]planner{}
	for name, a := range table {
		confirmed := func(v *visit, form url.Values) (*plan, error) { return a.planShown(v, form, name) }
		planners[name+confirmedSuffix] = confirmed
		planners[name] = func(v *visit, form url.Values) (*plan, error) {
			if err := a.addShown(v, form); err != nil {
				return nil, err
			}
			return confirmed(v, form)
		}
	}
	return planners
}

// addShown previews the targets, and adds the result to the form.
func (a action) addShown(v *visit, form url.Values) error {
	form.Del("shown")
	if a.preview == nil {
		return nil
	}
	p, err := a.plan(v, form)
	if err == nil {
		err = p.checkForm(form) // a preview must not run with a filter that it ignores
	}
	if err != nil {
		return err
	}

	s, err := a.preview(v, form, p)
	if err != nil {
		return err
	}
	text, err := json.Marshal(s)
	form.Set("shown", string(text))
	return err
}

// planShown returns the plan whose calls have the preconditions in the form.
func (a action) planShown(v *visit, form url.Values, name string) (*plan, error) {
	s, err := shownIn(form)
	if err != nil {
		return nil, err
	}
	p, err := a.plan(v, form)
	if err != nil {
		return nil, err
	}
	if (a.preview != nil && !form.Has("shown")) || (s.Preconditions != nil && len(s.Preconditions) != len(p.calls)) {
		return nil, errDamagedForm
	}

	p.Confirms, p.Shown = name+confirmedSuffix, s
	if s.Effect != "" {
		p.Effect = s.Effect
	}
	if s.Body != "" {
		p.calls[0].body = []byte(s.Body)
	}
	if slices.ContainsFunc(p.Options, func(o option) bool { return o.isLocal }) && form.Has(evenIfChanged.Name) {
		return p, nil
	}
	for n, parameters := range s.Preconditions {
		p.calls[n].address = pass(p.calls[n].address, parameters, slices.Collect(maps.Keys(parameters))...)
	}
	return p, nil
}
