package console

import (
	"net/http"
	"net/url"
	"slices"
)

// questionFields are the fields that the form of each question may have.
var questionFields = []string{"do", "once", "back", "typed", "reason", "target", "all", "shown"}

// checkingForms makes actions refuse a form of which they would ignore a part.
func checkingForms(planners map[string]planner) map[string]planner {
	for name, makePlan := range planners {
		planners[name] = func(v *visit, form url.Values) (*plan, error) {
			p, err := makePlan(v, form)
			if err != nil {
				return p, err
			}
			return p, p.checkForm(form)
		}
	}
	return planners
}

func (p *plan) checkForm(form url.Values) error {
	for name, values := range form {
		isOption := slices.ContainsFunc(p.Options, func(o option) bool { return o.Name == name })
		switch {
		case p.Input != nil: // the fields of a handler's input may have any name
		case name == "dry_run":
			return refuse(http.StatusBadRequest, "nothing was done: the console has no dry runs")
		case name == "all" && values[0] != "true":
			return refuse(http.StatusBadRequest, "nothing was done: all is %.100q, want true or no such field", values[0])
		case p.bulk != nil && !isOption && !slices.Contains(filters, name) && !slices.Contains(questionFields, name):
			return refuse(http.StatusBadRequest, "nothing was done: %.100q is no filter of this action", name)
		case len(distinct(values)) > 1 && !p.takesSeveral(name, len(values)):
			return refuse(http.StatusBadRequest, "nothing was done: the form has several values of %.100q, want one", name)
		}
	}
	return nil
}

// takesSeveral reports whether a field may have a number of values.
func (p *plan) takesSeveral(name string, count int) bool {
	switch name {
	case "do", "back": // a question may lead to another one
		return true
	case "target":
		return p.bulk != nil || len(p.calls) == count
	}
	return p.bulk != nil && slices.Contains(filters, name) // the server applies or refuses them
}

// distinct returns each value once. A form and its address may both have a field.
func distinct(values []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(values)))
}
