package httpapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// The parameters of lists across partitions.
var (
	runFilters   = []string{"name", "is", "find", "since", "until", "cause", "attribute", "edition", "schedule"}
	stuckFilters = []string{"kind", "key", "find", "since", "until", "cause"}
	timerFilters = []string{"type", "kind", "key", "limit", "after"}
	pageFilters  = []string{"order", "limit", "after"}
)

var attributeNamePattern = fmt.Sprintf("^[A-Za-z0-9_.-]{1,%d}", msg.NameBytesMax)

func surveyRoutes() []route {
	return []route{
		list(operations.Overview, "", "Return the counts of runs, and the failures by cause", "Overview",
			func(c call, _ msg.Survey) (any, *msg.Error) { return c.overview(c.r.Context()) }),
		list(operations.Kinds, "", "List the kinds and workflows with their handlers and sizes", "Kinds",
			func(c call, _ msg.Survey) (any, *msg.Error) { return c.survey.Kinds(c.r.Context()) }),
		list(operations.FindRuns, "name", "List the runs of all workflows by their start", "RunPage", listRuns, runFilters, []string{"prefix"}, pageFilters),
		surveyList(operations.ListTimers, "kind", "List reminders, timers and delayed messages, the earliest first", "TimerPage",
			(*survey.Reader).Timers, timerFilters),
	}
}

// list returns the route of a GET that reads across partitions. A caller with limits may use it if the path has a filter.
func list(row *operations.Row, filter, summary, schema string, read func(call, msg.Survey) (any, *msg.Error), filters ...[]string) route {
	x := route{row: row, filter: filter, summary: summary, label: RouteSurvey,
		takes: append(filterParameters(slices.Concat(filters...)), partialHeader), gives: returns(summary, schema)}
	if filter != "" {
		x.need = needOperate
	}
	x.serve = func(c call) (any, *msg.Error) {
		q, err := c.parseSurvey()
		if err == nil {
			err = c.survey.CheckNames(c.r.Context(), q, slices.Contains(c.route.known, "name"))
		}
		if err != nil {
			return nil, err
		}
		return read(c, q)
	}
	return x
}

// surveyList is list for a method of survey.Reader.
func surveyList[A any](row *operations.Row, filter, summary, schema string, read func(*survey.Reader, context.Context, msg.Survey) (A, *msg.Error), filters ...[]string) route {
	return list(row, filter, summary, schema, func(c call, q msg.Survey) (any, *msg.Error) { return read(c.survey, c.r.Context(), q) }, filters...)
}

// isFiltered reports whether a request has other parameters than limit and after. A list without
// them is read in its stored order, which needs no survey.
func isFiltered(values url.Values) bool {
	for name := range values {
		if name != "limit" && name != "after" {
			return true
		}
	}
	return false
}

// listRuns lists runs. With a name, it omits the counts of other workflows, which the caller may not see.
func listRuns(c call, q msg.Survey) (any, *msg.Error) {
	filters := maps.Clone(c.values)
	filters.Del("after")
	filters.Del("limit")
	page, err := c.survey.Runs(c.r.Context(), translate.RunList{Survey: q, Cursor: c.values.Get("after"), Filter: filters.Encode()})
	if err == nil && q.Kind != "" {
		page.Counts = slices.DeleteFunc(page.Counts, func(n answer.RunCount) bool { return n.Name != q.Kind })
	}
	return page, err
}

// blockedAfter is the wait in a queue or at a lock after which the overview follows it to its cause. The search for deadlocks needs less.
const blockedAfter = time.Minute

func (h *Handler) overview(ctx context.Context) (*answer.Overview, *msg.Error) {
	o, err := h.survey.Overview(ctx)
	if err != nil {
		return nil, err
	}

	o.Version = h.version
	if h.describeNode != nil {
		h.describeNode(o)
	}

	if cluster, err := h.cluster(); err == nil {
		status := cluster.Status()
		o.Nodes, o.Files = len(status.Nodes), status.Files
		for _, n := range status.Nodes {
			if n.Unfit != "" {
				o.UnfitNodes = append(o.UnfitNodes, n)
			}
		}
		if status.LostCommits.IsRecent(o.AsOf) {
			o.LostCommits = status.LostCommits
		}
	}

	if x := o.OldestWaiting; x != nil && o.AsOf.Sub(x.Since) > blockedAfter {
		x.Cause = pending.OfLock(ctx, h.door, msg.Ref{Kind: x.Kind, Key: x.Key})
	}
	h.addParts(ctx, o)
	return o, nil
}

func pageLimit(values url.Values) (int, *msg.Error) {
	page := client.Request{Limit: translate.ListLimitDefault}
	err := setPage(&page, values)
	return page.Limit, err
}

// parseSurvey parses the parameters of a list.
func (c *call) parseSurvey() (q msg.Survey, err *msg.Error) {
	values := c.values
	kind := c.survey.FilterKind(c.r.Context(), values.Get("kind"))
	q = msg.Survey{Kind: values.Get("name") + kind, Key: values.Get("key"), Find: strings.ToLower(values.Get("find")), Descending: true}
	q.Prefix = values.Get("prefix")
	for _, name := range c.route.known {
		if !values.Has(name) {
			continue
		}
		if err := c.setFilter(&q, name, values.Get(name)); err != nil {
			return q, queryError(name, values.Get(name), "%v", err)
		}
	}
	q.Limit, err = pageLimit(values)
	return q, err
}

// setFilter parses a parameter. An error describes the valid values.
func (h *Handler) setFilter(q *msg.Survey, name, value string) (err error) {
	var ok bool
	switch name {
	case "since":
		q.Since, err = h.pastTime(value)
	case "until":
		q.Until, err = h.pastTime(value)
	case "cause":
		if q.Cause, ok = survey.ParseCause(value); !ok {
			return errors.New("want a cause from the overview")
		}
	case "attribute":
		q.Attribute = value
		if name, _, _ := strings.Cut(value, "="); msg.ValidName(name) != nil {
			return errors.New("want NAME or NAME=VALUE, such as carrier=acme")
		}
	case "edition":
		number, err := strconv.ParseUint(value, 10, 31)
		q.Edition = msg.Edition(number)
		if err != nil || number == 0 {
			return fmt.Errorf("want a number from 1 to %d", int(msg.LastEdition))
		}
	case "schedule":
		return setSchedule(q, value)
	case "after":
		if q.After, ok = translate.ParsePlace(value); !ok {
			return errors.New("want the next of the previous page, unchanged")
		}
	case "order":
		value, err = spelling.Word(value, "newest", "oldest")
		q.Descending = value == "newest"
	case "is", "type", "for":
		var words []string
		words, err = parseConditions(name, value)
		bits := conditionWords(name)
		for _, word := range words {
			q.Conditions |= bits[word]
		}
	}
	return err
}

// setSchedule parses the parameter schedule. With it, the name may be the address of a service's handler.
func setSchedule(q *msg.Survey, id string) error {
	if q.Kind == "" { // other workflows may have schedules with the same id
		return errors.New("want the name of its workflow, too")
	}

	if invoke.IsAddress(q.Kind) {
		address, err := invoke.ParseAddress(q.Kind)
		if err != nil {
			return errors.New(err.Message)
		}
		to := address.Target()
		q.Kind, q.Invoked = invoke.Kind, msg.Invoked{Service: to.Service, Scope: to.Scope, Handler: to.Handler, Key: to.Key}
	}
	q.SetSchedule(id)
	return nil
}

// conditionWords returns the words of the parameter is, type or for, with their bits.
func conditionWords(parameter string) map[string]uint32 {
	if parameter == "for" {
		return obstacleWords()
	}
	words := map[string]uint32{}
	first := msg.ConditionReminder
	last := msg.ConditionMessage
	if parameter == "is" {
		words[answer.IsActive], words[answer.IsEnded] = scan.Active, scan.Ended
		words[msg.WorkflowScheduled.String()] = scan.Scheduled
		words[answer.IsErased] = 1 << msg.ConditionErased
		first, last = msg.ConditionRunning, msg.ConditionSleeping
	}
	for c := first; c <= last; c++ {
		words[c.String()] = 1 << c
	}
	return words
}

// pastTime parses a time, or a duration before now. The result is the nearest msg.Time above 0.
func (h *Handler) pastTime(text string) (msg.Time, error) {
	if d, err := spelling.Duration(text); err == nil {
		text = d.String() // in a filter, 0 needs no unit
	}
	at, err := spelling.Time(text, h.now(), spelling.Past)
	return msg.Time(max(at.Sub(time.Unix(0, 0)), 1)), err // Sub saturates
}

func filterParameters(names []string) (list []object) {
	for _, name := range names {
		list = append(list, filterParameter(name))
	}
	return list
}

func filterParameter(name string) object {
	switch name {
	case "limit":
		return limitParameter
	case "after":
		return described(queryParameter(name, object{"type": "string", "format": "place"}), "The member next of the previous page, unchanged")
	case "order":
		return queryParameter(name, object{"type": "string", "enum": []string{"newest", "oldest"}})
	case "since", "until":
		return described(queryParameter(name, object{"type": "string", "format": "past-time", "minLength": 1}), "An RFC 3339 time, a date or time in UTC, or a duration before now")
	case "cause":
		return described(queryParameter(name, object{"type": "string", "pattern": "^[0-9a-fA-F]{16}$"}), "A cause from /v1/overview")
	case "find":
		return described(queryParameter(name, nameSchema), "A text in the key, the input or the error, in any case")
	case "attribute":
		return described(queryParameter(name, object{"type": "string", "pattern": attributeNamePattern + "(=|$)"}),
			"NAME for the runs that have set an attribute, or NAME=VALUE with its JSON or its text")
	case "edition":
		return described(queryParameter(name, object{"type": "integer", "minimum": 1, "maximum": int(msg.LastEdition)}), "The edition of the run")
	case "schedule":
		return described(queryParameter(name, nameSchema), "The id of a schedule of the workflow in name, which it needs: only the runs of that schedule")
	case "prefix":
		return described(queryParameter(name, nameSchema), "The beginning of the id")
	case "is", "type", "for":
		word := "(" + strings.Join(slices.Sorted(maps.Keys(conditionWords(name))), "|") + ")"
		return queryParameter(name, object{"type": "string", "pattern": "^" + word + "(," + word + ")*$"})
	}
	return queryParameter(name, nameSchema)
}
