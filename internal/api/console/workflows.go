package console

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/holdfast-io/holdfast/internal/api/console/input"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// filters are the parameters that select rows, in lists and in actions on all that match.
var filters = []string{"name", "is", "kind", "key", "find", "since", "until", "cause", "attribute", "edition", "schedule"}

// runList is the data of the list of workflows.
type runList struct {
	answer.RunPage
	Backlog backlog  `json:"-"`
	Choices []choice `json:"-"`
	Names   []string `json:"-"`
	Kind    string   `json:"-"` // the workflow that the filter "name" means
	Ask     string   `json:"-"` // address of a question, with the filters
	Request string   `json:"-"`
	Newer   int      `json:"-"` // runs that match and have started after the page was opened
}

// choice is a value of the filter "is".
type choice struct {
	Label, Is string
	Count     int
	always    bool // it is offered even if it matches nothing
}

var choices = []choice{
	{Label: "All", always: true},
	{Label: "Under way", Is: answer.IsActive, always: true},
	{Label: "Retrying", Is: answer.IsRetrying, always: true},
	{Label: "Wait for an answer", Is: answer.IsAwaiting, always: true},
	{Label: "Parked", Is: answer.IsParked},
	{Label: "Paused", Is: answer.IsPaused},
	{Label: "Running", Is: answer.IsRunning},
	{Label: "Wait for a timer", Is: answer.IsSleeping},
	{Label: "Failed", Is: answer.IsFailed, always: true},
	{Label: "Cancelled", Is: answer.IsCancelled},
	{Label: "Terminated", Is: answer.IsTerminated},
	{Label: "Erased", Is: answer.IsErased},
	{Label: "Completed", Is: answer.IsCompleted, always: true},
}

// workflows lists runs. The stream of the page has the parameter "opened", and counts the runs
// after that time instead of showing them: rows must not move while the user chooses.
func (v *visit) workflows(p *page, _ []string) error {
	filtered, opened := pass(v1("workflows"), p.Query, filters...), p.Query.Get("opened")
	list := &runList{Request: pass(filtered, p.Query, "order", "after"), Kind: workflowOf(p.Query.Get("name"))}
	until := cmp.Or(p.Query.Get("until"), opened)
	err := v.api.get(set(list.Request, "limit", rowsPerPage, "until", until), &list.RunPage)
	if opened == "" && list.Total == 0 && (optional(err) == nil || hasStatus(err, http.StatusBadRequest)) && v.loosenFilters(p) {
		return nil
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(list.Workflows, isHalted) {
		waiting, err := v.backlogOf(list.Kind, "")
		if err != nil {
			return err
		}
		list.Backlog = waiting
	}
	var newer answer.RunPage
	if opened != "" && p.Query.Get("until") == "" {
		if err := v.api.get(set(filtered, "limit", 1, "since", opened), &newer); err != nil {
			return err
		}
	}
	list.Newer, list.Ask = newer.Total, pass(set(root+"ask", "until", list.AsOf), p.Query, filters...)
	for _, c := range choices {
		if c.Count = countRuns(slices.Concat(list.Counts, newer.Counts), list.Kind, c.Is); c.Count > 0 || c.always || c.Is == p.Query.Get("is") {
			list.Choices = append(list.Choices, c)
		}
	}
	for _, c := range p.Overview.Workflows {
		list.Names = append(list.Names, c.Name)
	}
	if name := p.Query.Get("name"); name != "" { // or the form would lose an address, or a workflow without runs
		list.Names = append(list.Names, name)
	}
	slices.Sort(list.Names)
	list.Names = slices.Compact(list.Names)
	p.Data, p.Live, p.Address = list, set(p.Address, "opened", list.AsOf), set(p.Address, "opened", "")
	return nil
}

// workflowsOf serves the address of a workflow without an id.
func (v *visit) workflowsOf(p *page, name []string) error {
	p.forward = set(ui("workflows"), "name", name[0])
	return nil
}

// start shows the form that starts a workflow.
func (v *visit) start(p *page, _ []string) error {
	if v.config.ReadOnly {
		return errReadOnly
	}
	all, err := v.kinds()
	if err != nil {
		return err
	}
	workflows := slices.DeleteFunc(all.where(true), func(k answer.Kind) bool { return all.isClosed(k.Name) })
	if len(workflows) == 0 {
		return refuse(http.StatusNotFound, "the application has no workflows to start")
	}
	name := p.Query.Get("name")
	if name == "" || all.isClosed(name) { // the list of invocations leads here, too
		name = workflows[0].Name
	}
	kind := workflows.named(name)
	run, err := handlerOf(kind, "", "run")
	p.Data = map[string]any{"Workflows": workflows, "Kind": kind, "Doc": cmp.Or(kind.Doc, run.Doc), "Input": input.New(run.Input, nil)}
	return err
}
