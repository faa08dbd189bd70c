package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func entityRoutes() []route {
	input := optionalBody("The handler's input")
	peek := flagParameter("peek", "")

	return []route{
		{row: operations.Call, label: RouteCall, labelOf: callLabel,
			need: needCall, takes: []object{timeoutHeader, exactHeader, peek, remoteParameter}, body: input, gives: handlerOutput, serve: callHandler,
			forHandler: func(x *route, kind *msg.Kind, handler *msg.Handler) bool {
				if handler.Mode != msg.ModeRead {
					x.takes = []object{onceHeader, timeoutHeader, exactHeader, remoteParameter}
				}
				return handler.Mode == msg.ModeRead || kind.Form != msg.FormMachine // a message to a machine has no reply
			}},
		{row: operations.Submit, label: RouteSubmit,
			need: needCall, takes: []object{onceHeader, timeoutHeader, exactHeader, delayParameter, atParameter, remoteParameter}, body: input,
			gives: accepted, serve: submitMessage,
			forHandler: func(_ *route, _ *msg.Kind, handler *msg.Handler) bool { return handler.Mode != msg.ModeRead }},
		{row: operations.ListEntities, filter: "prefix", summary: "List keys in order", label: RouteList,
			need: needCall, takes: []object{limitParameter, afterParameter, queryParameter("prefix", nameSchema), flagParameter("details", ""), partialHeader},
			gives: returns("A page of keys; next is empty after the last", "Page"), serve: listEntities},
		{row: operations.Inspect, summary: "Return the committed state", label: RouteInspect,
			need: needCall, gives: returns("The state. "+watchDoc, "Entity"), serve: onKey(client.Inspect), watch: watching(client.Next)},
		{row: operations.Exists, summary: "Report whether an entity exists", label: RouteExists,
			need: needCall, gives: empty(http.StatusOK, "It exists"), serve: exists},
		{row: operations.Delete, summary: "Delete an entity", label: RouteDelete,
			need: needOperate, takes: []object{onceHeader, versionParameter}, gives: empty(http.StatusNoContent, "The entity is deleted"), serve: deleteEntity},
		{row: operations.Reminders, summary: "List the reminders of an entity", label: RouteReminders,
			need: needCall, gives: returns("The reminders", "Reminders"), serve: onKey(client.Reminders)},
		{row: operations.EntityDetails, summary: "Return the queue, lock and last changes", label: RouteOperator,
			need: needOperate, gives: returns("The details", "EntityDetails"), serve: onKey(translate.EntityDetails)},
		{row: operations.CallDetails, label: RouteCall, labelOf: callLabel, // a handler may have this name
			need: access.Need{Role: access.Call, Handler: "_details"}, takes: []object{peek, remoteParameter}, body: input,
			gives: handlerOutput, serve: callHandler},
	}
}

func callHandler(c call) (any, *msg.Error) {
	p := c.request(client.Call)
	p.Handler = c.path.text(2)
	peek, err := boolean(c.values, "peek")
	if err != nil {
		return nil, err
	}
	if peek {
		p.Operation = client.Peek
	}
	return c.exchange(&p)
}

func deleteEntity(c call) (any, *msg.Error) {
	p := c.request(client.Delete)
	if err := setVersion(&p, c.values); err != nil {
		return nil, err
	}
	return c.exchange(&p)
}

func callLabel(values url.Values) Route {
	if peek, _ := boolean(values, "peek"); peek { // callHandler reports the error
		return RoutePeek
	}
	return RouteCall
}

// submitMessage serves a request that can have ?delay= or ?at=.
func submitMessage(c call) (any, *msg.Error) {
	p := c.request(client.Submit)
	p.Handler = c.path.text(2)
	if err := c.setDelay(&p.Request, c.values); err != nil {
		return nil, err
	}
	return c.exchange(&p)
}

// setDelay parses ?delay= or ?at=.
func (h *Handler) setDelay(asked *client.Request, values url.Values) *msg.Error {
	delay, at := values.Get("delay"), values.Get("at")
	if delay != "" && at != "" {
		return msg.Invalid("?delay= and ?at= exclude each other")
	}

	if delay != "" {
		var ok bool
		asked.Delay, ok = duration(delay)
		if !ok || asked.Delay < 0 {
			return queryError("delay", delay, "want a duration such as 10s or 1h30m, or seconds, not below zero")
		}
	}

	if at != "" {
		now := h.now()
		named, err := spelling.Time(at, now, spelling.Future)
		switch {
		case err != nil:
			return queryError("at", at, "%v", err)
		case spelling.IsOnCalendar(at):
			asked.NotBefore = named
		default:
			// A relative time is passed on as a delay, so that it keeps its length at a node with another clock.
			asked.Delay = max(named.Sub(now), 0)
		}
	}
	return nil
}

// exists answers with a status and no body.
func exists(c call) (any, *msg.Error) {
	p := c.request(client.Exists)
	result, err := c.ask(&p)
	if err != nil || result.Found {
		return nil, err
	}
	c.w.Header().Set(proxied.HeaderAnswer, proxied.Absent)
	return nil, translate.NeverExisted(msg.Ref{Kind: p.Kind, Key: p.Key})
}

func listEntities(c call) (any, *msg.Error) {
	if !isFiltered(c.values) {
		return listing(client.List)(c)
	}
	limit, badLimit := pageLimit(c.values)
	details, badDetails := boolean(c.values, "details")
	if err := cmp.Or(badLimit, badDetails); err != nil {
		return nil, err
	}
	return c.survey.Entities(c.r.Context(), c.path.text(0), c.values.Get("prefix"), c.values.Get("after"), limit, details)
}

// listing returns the function of a list in its stored order.
func listing(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		p := c.request(operation)
		p.Status = c.values.Get("status")
		if err := setPage(&p.Request, c.values); err != nil {
			return nil, err
		}
		if !translate.ListsByStatus(&p.Request) {
			return c.exchange(&p)
		}
		if err := c.parse(&p); err != nil {
			return nil, err
		}
		return c.survey.RunsWithStatus(c.r.Context(), &p.Request)
	}
}

// setPage parses ?limit= and ?after=. A limit above the maximum means the maximum.
func setPage(asked *client.Request, values url.Values) *msg.Error {
	asked.After = values.Get("after")
	text := values.Get("limit")
	if text == "" {
		return nil
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 1 {
		return queryError("limit", text, "want a number from 1 to %d", translate.ListLimitMax)
	}
	asked.Limit = min(limit, translate.ListLimitMax)
	return nil
}
