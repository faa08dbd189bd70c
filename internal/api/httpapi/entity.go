package httpapi

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// serveEntities serves the paths under /v1/entities/.
func (h *Handler) serveEntities(w http.ResponseWriter, r *http.Request, path segments) (Route, int) {
	switch {
	case path.count == 1:
		return RouteList, h.listEntities(w, r, path.text(0))
	case path.count == 2 && isWatch(r):
		return RouteWatch, h.watch(w, r, client.Request{Operation: client.Next, Kind: path.text(0), Key: path.text(1)})
	case path.count == 2:
		return h.serveEntity(w, r, &path)
	case path.count == 3 && path.escaped[2] == "reminders":
		return RouteReminders, h.reminders(w, r, &path)
	case path.count == 3 && path.escaped[2] == "_details" && r.Method != http.MethodPost: // a handler may have this name
		if !isGet(r) {
			return RouteOperator, refuseMethod(w, r, http.MethodGet, http.MethodHead)
		}
		return RouteOperator, h.serveHeader(w, r, http.StatusOK, client.Request{Operation: translate.EntityDetails, Kind: path.text(0), Key: path.text(1)})
	case path.count == 3:
		return h.call(w, r, &path)
	case path.count == 4 && path.escaped[3] == "send":
		return RouteSubmit, h.submit(w, r, &path)
	default:
		return RouteOther, writeError(w, unknownPath(r.URL.EscapedPath()))
	}
}

func (h *Handler) call(w http.ResponseWriter, r *http.Request, path *segments) (Route, int) {
	if r.Method != http.MethodPost {
		return RouteCall, refuseMethod(w, r, http.MethodPost)
	}
	route, operation, err := callOperation(r)
	if err != nil {
		return route, writeError(w, err)
	}
	return route, h.serveBody(w, r, http.StatusOK,
		client.Request{Operation: operation, Kind: path.text(0), Key: path.text(1), Handler: path.text(2)})
}

// callOperation returns whether ?peek= makes the request a peek or a call.
func callOperation(r *http.Request) (Route, client.Operation, *msg.Error) {
	if r.URL.RawQuery == "" {
		return RouteCall, client.Call, nil
	}
	values, err := parameters(r, "peek")
	if err != nil {
		return RouteCall, client.Call, err
	}
	peek, err := boolean(values, "peek")
	if err != nil || !peek {
		return RouteCall, client.Call, err
	}
	return RoutePeek, client.Peek, nil
}

func (h *Handler) submit(w http.ResponseWriter, r *http.Request, path *segments) int {
	return h.serveDelayed(w, r, client.Request{Operation: client.Submit, Kind: path.text(0), Key: path.text(1), Handler: path.text(2)})
}

// serveDelayed serves a POST that can have ?delay= or ?at=.
func (h *Handler) serveDelayed(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	values, err := parameters(r, "delay", "at")
	if err != nil {
		return writeError(w, err)
	}
	if err = h.setDelay(&asked, values); err != nil {
		return writeError(w, err)
	}
	return h.serveBody(w, r, http.StatusAccepted, asked)
}

// setDelay parses ?delay= or ?at=.
func (h *Handler) setDelay(asked *client.Request, values url.Values) *msg.Error {
	delay, at := values.Get("delay"), values.Get("at")
	if delay != "" && at != "" {
		return msg.Invalid("?delay= and ?at= exclude each other")
	}
	if delay != "" {
		var ok bool
		if asked.Delay, ok = duration(delay); !ok || asked.Delay < 0 {
			return queryError("delay", delay, "want a duration such as 10s or 1h30m, or seconds, not below zero")
		}
	}
	if at != "" {
		var err error
		if asked.NotBefore, err = spelling.Time(at, h.now(), spelling.Future); err != nil {
			return queryError("at", at, "%v", err)
		}
	}
	return nil
}

// serveEntity serves /v1/entities/{kind}/{key}.
func (h *Handler) serveEntity(w http.ResponseWriter, r *http.Request, path *segments) (Route, int) {
	asked := client.Request{Kind: path.text(0), Key: path.text(1)}
	switch r.Method {
	case http.MethodGet:
		asked.Operation = client.Inspect
		return RouteInspect, h.serveHeader(w, r, http.StatusOK, asked)
	case http.MethodHead:
		asked.Operation = client.Exists
		return RouteExists, h.exists(w, r, asked)
	case http.MethodDelete:
		asked.Operation = client.Delete
		return RouteDelete, h.serveHeader(w, r, http.StatusNoContent, asked)
	}
	return RouteInspect, refuseMethod(w, r, http.MethodGet, http.MethodHead, http.MethodDelete)
}

// exists answers with a status and no body.
func (h *Handler) exists(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if _, err := parameters(r); err != nil {
		return writeError(w, err)
	}
	p := translate.Parsed{Request: asked}
	if err := h.parse(r, &p); err != nil {
		return writeError(w, err)
	}
	switch result, err := translate.Exchange(r.Context(), h.door, &p, h.now); {
	case err != nil:
		return writeError(w, err)
	case !result.Found:
		w.Header().Set(proxied.HeaderAnswer, proxied.Absent)
		return writeError(w, translate.NeverExisted(msg.Ref{Kind: asked.Kind, Key: asked.Key}))
	}
	w.WriteHeader(http.StatusOK)
	return http.StatusOK
}

// list serves a GET with a page of a list. Only lists of runs have ?status=.
func (h *Handler) list(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	known := []string{"limit", "after", "status"}
	if asked.Operation != client.ListRuns {
		known = known[:2]
	}
	values, err := parameters(r, known...)
	if err != nil {
		return writeError(w, err)
	}
	if err = setPage(&asked, values); err != nil {
		return writeError(w, err)
	}
	asked.Status = values.Get("status")
	return h.serveParsed(w, r, http.StatusOK, &translate.Parsed{Request: asked})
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

func (h *Handler) reminders(w http.ResponseWriter, r *http.Request, path *segments) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	return h.serveHeader(w, r, http.StatusOK, client.Request{Operation: client.Reminders, Kind: path.text(0), Key: path.text(1)})
}
