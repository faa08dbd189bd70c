package httpapi

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The parameters of lists across partitions.
var (
	runFilters   = []string{"name", "is", "find", "since", "until", "cause", "attribute"}
	stuckFilters = []string{"kind", "key", "find", "since", "until", "cause"}
	timerFilters = []string{"type", "kind", "key", "limit", "after"}
	pageFilters  = []string{"order", "limit", "after"}
)

// bulkList is a list with the actions on its rows.
type bulkList struct {
	subject msg.Subject
	filters []string
	actions map[string]msg.Operation
}

// bulkLists are the lists under /v1/bulk/.
var bulkLists = map[string]bulkList{
	"workflows": {msg.SubjectRuns, runFilters, map[string]msg.Operation{
		"pause": msg.OperationPause, "resume": msg.OperationResume, "cancel": msg.OperationCancel,
		"terminate": msg.OperationTerminate, "restart": msg.OperationRestart, "accept": msg.OperationAccept,
		"retry": msg.OperationRetryStep, "erase": msg.OperationErase,
	}},
	"dead-letters": {msg.SubjectDeadLetters, stuckFilters, map[string]msg.Operation{"redeliver": msg.OperationRedeliver, "discard": msg.OperationDiscard}},
	"parked":       {msg.SubjectParked, stuckFilters, map[string]msg.Operation{"resume": msg.OperationResume}},
	"waiting":      {msg.SubjectWaiting, waitingFilters, map[string]msg.Operation{"end": msg.OperationEnd}},
}

// serveSurvey serves the paths that read across partitions.
func (h *Handler) serveSurvey(w http.ResponseWriter, r *http.Request, path string) (Route, int) {
	switch {
	case path == "/v1/overview":
		return RouteSurvey, serveList(h, w, r, nil, h.overview)
	case path == "/v1/kinds":
		return RouteSurvey, serveList(h, w, r, nil, func(ctx context.Context, _ msg.Survey) (*answer.Kinds, *msg.Error) { return h.survey.Kinds(ctx) })
	case path == "/v1/workflows":
		return RouteSurvey, serveList(h, w, r, slices.Concat(runFilters, pageFilters), h.runs)
	case path == "/v1/schedules":
		return RouteSurvey, h.listSchedules(w, r)
	case path == "/v1/queues":
		return RouteSurvey, serveList(h, w, r, nil, h.queues)
	case path == "/v1/views":
		return RouteSurvey, serveList(h, w, r, nil, h.listViews)
	case path == "/v1/timers":
		return RouteSurvey, serveList(h, w, r, timerFilters, h.survey.Timers)
	case path == "/v1/parked" && isFiltered(r):
		return RouteSurvey, serveList(h, w, r, slices.Concat(stuckFilters, pageFilters), h.survey.Parked)
	case path == "/v1/dead-letters" && isFiltered(r):
		return RouteSurvey, serveList(h, w, r, slices.Concat(stuckFilters, pageFilters), h.survey.DeadLetters)
	case path == "/v1/waiting":
		return RouteSurvey, h.listWaiting(w, r)
	case path == "/v1/query":
		return RouteSurvey, h.serveSQL(w, r)
	}
	if rest, ok := strings.CutPrefix(path, "/v1/waiting/"); ok {
		return RouteOperator, h.endItem(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/schedules/"); ok {
		return RouteOperator, h.serveSchedule(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/queues/"); ok {
		return RouteOperator, h.serveQueue(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/bulk/"); ok {
		return RouteOperator, h.serveBulk(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/"); ok && connectRoutes[cutPath(rest).escaped[0]] != nil {
		return RouteOperator, h.serveConnect(w, r, cutPath(rest))
	}
	return h.serveOperator(w, r, path)
}

// isFiltered reports whether a request has other parameters than limit and after. A list without
// them is read in its stored order, which needs no survey.
func isFiltered(r *http.Request) bool {
	values := r.URL.Query()
	values.Del("limit")
	values.Del("after")
	return len(values) > 0
}

// serveList serves a GET with some of the parameters of lists.
func serveList[A any](h *Handler, w http.ResponseWriter, r *http.Request, known []string, read func(context.Context, msg.Survey) (*A, *msg.Error)) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	q, err := h.parseSurvey(r, known)
	if err == nil {
		err = h.survey.CheckNames(r.Context(), q, slices.Contains(known, "name"))
	}
	if err != nil {
		return writeError(w, err)
	}
	list, err := read(r.Context(), q)
	return writeSurveyed(w, list, err)
}

// writeSurveyed writes an answer, or the error if there is one.
func writeSurveyed(w http.ResponseWriter, body any, failure *msg.Error) int {
	if failure != nil {
		return writeError(w, failure)
	}
	text, err := answer.Encode(body)
	if err != nil {
		return writeError(w, msg.Errorf(msg.CodeFailed, "%v", err))
	}
	return writeJSON(w, http.StatusOK, text)
}

// runs lists runs. With a name, it omits the counts of other workflows, which the caller may not see.
func (h *Handler) runs(ctx context.Context, q msg.Survey) (*answer.RunPage, *msg.Error) {
	page, err := h.survey.Runs(ctx, q)
	if err == nil && q.Kind != "" {
		page.Counts = slices.DeleteFunc(page.Counts, func(c answer.RunCount) bool { return c.Name != q.Kind })
	}
	return page, err
}

// blockedAfter is the wait in a queue or at a lock after which the overview follows it to its cause. The search for deadlocks needs less.
const blockedAfter = time.Minute

func (h *Handler) overview(ctx context.Context, _ msg.Survey) (*answer.Overview, *msg.Error) {
	o, err := h.survey.Overview(ctx)
	if err != nil {
		return nil, err
	}
	if o.Version = h.version; h.describeNode != nil {
		h.describeNode(o)
	}
	if cluster, err := h.cluster(); err == nil {
		status := cluster.Status()
		o.Nodes, o.Files = len(status.Nodes), status.Files
	}
	if x := o.OldestWaiting; x != nil && o.AsOf.Sub(x.Since) > blockedAfter {
		x.Cause = pending.OfLock(ctx, h.door, msg.Ref{Kind: x.Kind, Key: x.Key})
	}
	h.addParts(ctx, o)
	return o, nil
}

// listEntities serves GET /v1/entities/{kind}.
func (h *Handler) listEntities(w http.ResponseWriter, r *http.Request, kind string) int {
	if !isFiltered(r) || !isGet(r) {
		return h.list(w, r, client.Request{Operation: client.List, Kind: kind})
	}
	values, err := parameters(r, "limit", "after", "prefix", "details")
	if err != nil {
		return writeError(w, err)
	}
	limit, err := pageLimit(values)
	if err != nil {
		return writeError(w, err)
	}
	details, err := boolean(values, "details")
	if err != nil {
		return writeError(w, err)
	}
	page, err := h.survey.Entities(r.Context(), kind, values.Get("prefix"), values.Get("after"), limit, details)
	return writeSurveyed(w, page, err)
}

// serveBulk serves POST /v1/bulk/{list}/{action}.
func (h *Handler) serveBulk(w http.ResponseWriter, r *http.Request, path segments) int {
	list := bulkLists[path.escaped[0]]
	operation, ok := list.actions[path.escaped[1]]
	if !ok || path.count != 2 {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	known := append([]string{"dry_run"}, list.filters...)
	if operation == msg.OperationRestart {
		known = slices.Concat(known, restartParameters)
	}
	if operation == msg.OperationErase {
		known = append(slices.Clip(known), "children")
	}
	q, badFilter := h.parseSurvey(r, known)
	shared, badOption := bulkRequest(r, list.subject, operation)
	dry, badDry := boolean(r.URL.Query(), "dry_run")
	if err := cmp.Or(badFilter, badOption, badDry, setChildren(r, &shared)); err != nil {
		return writeError(w, err)
	}
	if q.Subject = list.subject; q.Until == 0 {
		return writeError(w, msg.Invalid("?until= is missing: pass the as_of of the list, or 0s for now"))
	}
	act := h.survey.Act
	if dry {
		act = h.survey.DryRun
	} else if operation == msg.OperationRestart {
		act = h.survey.Restart
	}
	result, err := act(r.Context(), q, shared)
	return writeSurveyed(w, result, err)
}

func pageLimit(values url.Values) (int, *msg.Error) {
	page := client.Request{Limit: translate.ListLimitDefault}
	err := setPage(&page, values)
	return page.Limit, err
}

// parseSurvey parses the parameters of a list.
func (h *Handler) parseSurvey(r *http.Request, known []string) (q msg.Survey, err *msg.Error) {
	values, err := parameters(r, known...)
	if err != nil {
		return q, err
	}
	kind := h.survey.FilterKind(r.Context(), values.Get("kind"))
	q = msg.Survey{Kind: values.Get("name") + kind, Key: values.Get("key"), Find: strings.ToLower(values.Get("find")), Descending: true}
	for _, name := range known {
		if !values.Has(name) {
			continue
		}
		if err := h.setFilter(&q, name, values.Get(name)); err != nil {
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
	case "after":
		if q.After, ok = survey.ParseCursor(value); !ok {
			return errors.New("want the next of the previous page, unchanged")
		}
	case "order":
		value, err = spelling.Word(value, "newest", "oldest")
		q.Descending = value == "newest"
	case "is", "type", "for":
		words := conditionWords(name)
		for word := range strings.SplitSeq(value, ",") {
			if word, err = spelling.Word(word, slices.Sorted(maps.Keys(words))...); err != nil {
				return err
			}
			q.Conditions |= words[word]
		}
	}
	return err
}

// conditionWords returns the words of the parameter is, type or for, with their bits.
func conditionWords(parameter string) map[string]uint32 {
	if parameter == "for" {
		return obstacleWords()
	}
	words, first, last := map[string]uint32{}, msg.ConditionReminder, msg.ConditionMessage
	if parameter == "is" {
		words[answer.IsActive], words[answer.IsEnded] = survey.Active, survey.Ended
		words[msg.WorkflowScheduled.String()] = scan.Scheduled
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
