package httpapi

import (
	"net/url"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func operatorRoutes() []route {
	holder := []object{queryParameter("workflow", nameSchema), queryParameter("id", nameSchema), queryParameter("run", numberSchema)}
	return labelled(RouteOperator, []route{
		stuckList(surveyList(operations.ListParked, "kind", "List parked entities, which process no inputs", "ParkedPage",
			(*survey.Reader).Parked, stuckFilters, pageFilters), translate.ListParked),
		{row: operations.ResumeParked, summary: "Retry the input at which an entity is parked",
			need: needOperate, gives: done, serve: onParked(translate.ResumeParked)},
		{row: operations.SkipInput, summary: "Move the input at which an entity is parked to the dead letters",
			need: needOperate, takes: []object{onceHeader, parkedParameter}, gives: done, serve: onParked(translate.SkipInput)},
		stuckList(surveyList(operations.ListDeadLetters, "kind", "List dead letters: messages that are not retried", "DeadLetterPage",
			(*survey.Reader).DeadLetters, stuckFilters, pageFilters), translate.ListDeadLetters),
		{row: operations.Discard, summary: "Delete a dead letter",
			takes: []object{invocationParameter}, gives: done, serve: onDeadLetter(translate.Discard)},
		{row: operations.Redeliver, summary: "Send a dead letter to its entity again",
			takes: []object{invocationParameter}, gives: done, serve: onDeadLetter(translate.Redeliver)},
		{row: operations.ListLocks, summary: "List the keys that workflows hold",
			takes: []object{limitParameter, cursorParameter},
			gives: returns("A page of keys; next is empty after the last", "LockPage"), serve: listing(translate.ListLocks)},
		{row: operations.ReleaseLock, summary: "Release a lock; later requests of its holders to the key are refused",
			need: needOperate, takes: holder, gives: done, serve: releaseLock},
	})
}

// stuckList lets the route of a survey read the list in its stored order, if the request has no filter.
func stuckList(x route, stored client.Operation) route {
	filtered := x.serve
	x.serve = func(c call) (any, *msg.Error) {
		if isFiltered(c.values) {
			return filtered(c)
		}
		return listing(stored)(c)
	}
	x.labelOf = func(values url.Values) Route {
		if isFiltered(values) {
			return RouteSurvey
		}
		return RouteOperator
	}
	return x
}

func onParked(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		p := c.request(operation)
		p.Kind = c.survey.FilterKind(c.r.Context(), p.Kind)
		if err := setParkedSince(&p, c.values); err != nil {
			return nil, err
		}
		return c.exchange(&p)
	}
}

func onDeadLetter(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		return c.exchange(&translate.Parsed{Request: client.Request{Operation: operation, InvocationID: c.path.text(0)}})
	}
}

func releaseLock(c call) (_ any, err *msg.Error) {
	p := c.request(translate.ReleaseLock)
	if p.Holder, err = lockHolder(c.values); err != nil {
		return nil, err
	}
	return c.exchange(&p)
}

// lockHolder parses the parameters that name the holder of a lock. Without them, it
// returns the zero Holder, which stands for all holders.
func lockHolder(values url.Values) (holder msg.Holder, _ *msg.Error) {
	if len(values) == 0 {
		return holder, nil
	}
	if len(values) != 3 {
		return holder, msg.Invalid("?workflow=, ?id= and ?run= name a holder together: set all or none")
	}
	run, parseErr := strconv.ParseUint(values.Get("run"), 10, 64)
	if parseErr != nil || run == 0 {
		return holder, queryError("run", values.Get("run"), "want a run from the list of locks")
	}
	return msg.Holder{Workflow: msg.Ref{Kind: values.Get("workflow"), Key: values.Get("id")}, Run: msg.Index(run)}, nil
}
