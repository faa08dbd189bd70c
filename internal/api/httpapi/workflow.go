package httpapi

import (
	"net/http"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
)

// controls lists the operations that are the last segment of their path.
var controls = []client.Operation{client.Cancel, client.Terminate, client.Pause, client.Resume, client.Accept}

// serveWorkflows serves the paths under /v1/workflows/.
func (h *Handler) serveWorkflows(w http.ResponseWriter, r *http.Request, path segments) (Route, int) {
	asked := client.Request{Kind: path.text(0), Key: path.text(1)}
	last := client.Operation(path.escaped[2])
	switch {
	case path.count == 2 && isWatch(r):
		asked.Operation = client.NextOfRun
		return RouteWatch, h.watch(w, r, asked)
	case path.count <= 2:
		return h.serveWorkflow(w, r, asked, path.count == 1)
	case path.count == 3 && last == client.History:
		asked.Operation = client.History
		return RouteHistory, h.history(w, r, asked)
	case path.count == 3 && last == client.Progress:
		return h.serveProgress(w, r, asked)
	case path.count == 3 && last == "runs":
		return RouteHistory, h.keptRuns(w, r, asked)
	case path.count == 3 && last == "steps":
		return RouteHistory, h.steps(w, r, asked)
	case path.count == 5 && last == "steps" && stepActions[path.escaped[4]] != "":
		asked.Operation = stepActions[path.escaped[4]]
		return RouteControl, h.changeStep(w, r, asked, path.text(3))
	case path.count == 3 && last == client.Restart:
		return RouteControl, h.restart(w, r, asked)
	case path.count == 3 && slices.Contains(controls, last):
		asked.Operation = last
		return RouteControl, h.control(w, r, asked)
	case path.count == 4 && path.escaped[2] == "signals":
		asked.Operation, asked.Handler = client.Signal, path.text(3)
		return RouteSignal, h.serveDelayed(w, r, asked)
	case path.count == 4 && path.escaped[2] == "queries":
		asked.Operation, asked.Handler = client.Query, path.text(3)
		return RouteQuery, h.servePost(w, r, http.StatusOK, asked)
	default:
		return RouteOther, writeError(w, unknownPath(r.URL.EscapedPath()))
	}
}

// serveWorkflow serves /v1/workflows/{name} and /v1/workflows/{name}/{id}.
func (h *Handler) serveWorkflow(w http.ResponseWriter, r *http.Request, asked client.Request, all bool) (Route, int) {
	switch {
	case r.Method == http.MethodPost:
		asked.Operation = client.Start
		return RouteStart, h.start(w, r, asked)
	case !isGet(r):
		return RouteOther, refuseMethod(w, r, http.MethodGet, http.MethodHead, http.MethodPost)
	case all:
		asked.Operation = client.ListRuns
		return RouteRuns, h.list(w, r, asked)
	default:
		asked.Operation = client.Describe
		return RouteDescribe, h.describe(w, r, asked)
	}
}

// start serves POST /v1/workflows/{name}[/{id}][?wait=&on_conflict=&delay=&at=].
func (h *Handler) start(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	values, err := parameters(r, "wait", "on_conflict", "delay", "at")
	if err != nil {
		return writeError(w, err)
	}
	wait, err := h.waitOf(values)
	if err != nil {
		return writeError(w, err)
	}
	if err = h.setDelay(&asked, values); err != nil {
		return writeError(w, err)
	}
	asked.OnConflict, asked.Wait = values.Get("on_conflict"), wait > 0
	p := translate.Parsed{Request: asked, WaitMax: wait}
	if err = h.parseWithBody(w, r, &p); err != nil {
		return writeError(w, err)
	}
	result, err := translate.Exchange(r.Context(), h.door, &p, h.now)
	if err != nil {
		return writeError(w, err)
	}
	status := http.StatusAccepted
	if result.Ended {
		status = http.StatusOK // also for a failed run: the request itself has succeeded
	}
	return writeAnswer(w, status, &result)
}

// describe serves GET /v1/workflows/{name}/{id}[?wait=30s&limit=&after=].
func (h *Handler) describe(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	values, err := parameters(r, "wait", "limit", "after")
	if err != nil {
		return writeError(w, err)
	}
	wait, err := h.waitOf(values)
	if err != nil {
		return writeError(w, err)
	}
	if err = setPage(&asked, values); err != nil {
		return writeError(w, err)
	}
	return h.serveParsed(w, r, http.StatusOK, &translate.Parsed{Request: asked, WaitMax: wait})
}

// serveProgress serves GET /v1/workflows/{name}/{id}/progress[?watch].
func (h *Handler) serveProgress(w http.ResponseWriter, r *http.Request, asked client.Request) (Route, int) {
	switch {
	case isWatch(r):
		asked.Operation = client.NextProgress
		return RouteWatch, h.watch(w, r, asked)
	case !isGet(r):
		return RouteOther, refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	asked.Operation = client.Progress
	return RouteDescribe, h.serveHeader(w, r, http.StatusOK, asked)
}

// history serves GET /v1/workflows/{name}/{id}/history[?journal=true&run=].
func (h *Handler) history(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	values, err := parameters(r, "journal", "run")
	if err == nil {
		asked.Run, err = positive(values, "run")
	}
	if err != nil {
		return writeError(w, err)
	}
	withJournal, _ := boolean(values, "journal") // a release has taken any other value for false
	return h.serveParsed(w, r, http.StatusOK, &translate.Parsed{Request: asked, Journal: withJournal})
}

// control serves POST /v1/workflows/{name}/{id}/cancel and the other controls.
func (h *Handler) control(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	return h.serveHeader(w, r, http.StatusAccepted, asked)
}

// servePromise serves POST /v1/promises/{id}/resolve and …/reject.
func (h *Handler) servePromise(w http.ResponseWriter, r *http.Request, path segments) int {
	operation := client.Operation(path.escaped[1])
	if path.count != 2 || operation != client.Resolve && operation != client.Reject {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	return h.servePost(w, r, http.StatusAccepted, client.Request{Operation: operation, Promise: path.text(0)})
}

// serveEvent serves POST /v1/events/{name}, which waits until the event is applied to
// every entity, and POST /v1/events/{name}/send, which does not.
func (h *Handler) serveEvent(w http.ResponseWriter, r *http.Request, path segments) int {
	asked := client.Request{Operation: client.Raise, Handler: path.text(0), OneWay: path.count == 2}
	switch {
	case path.count == 1:
		return h.servePost(w, r, http.StatusOK, asked)
	case path.count == 2 && path.escaped[1] == "send":
		return h.servePost(w, r, http.StatusAccepted, asked)
	}
	return writeError(w, unknownPath(r.URL.EscapedPath()))
}
