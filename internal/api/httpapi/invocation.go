package httpapi

import (
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// serveInvocation serves GET /v1/invocations/{id}[?wait=30s].
func (h *Handler) serveInvocation(w http.ResponseWriter, r *http.Request, path segments) int {
	if path.count != 1 {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	values, err := parameters(r, "wait")
	if err != nil {
		return writeError(w, err)
	}
	wait, err := h.waitOf(values)
	if err != nil {
		return writeError(w, err)
	}
	asked := client.Request{Operation: client.Result, InvocationID: path.text(0)}
	return h.serveParsed(w, r, http.StatusOK, &translate.Parsed{Request: asked, WaitMax: wait})
}

// waitOf parses ?wait=. It shortens a wait that is longer than the server allows,
// because clients repeat a request that was answered early.
func (h *Handler) waitOf(values url.Values) (time.Duration, *msg.Error) {
	if !values.Has("wait") {
		return 0, nil
	}
	wait, ok := duration(values.Get("wait"))
	if !ok || wait < 0 {
		return 0, queryError("wait", values.Get("wait"), "want a duration such as 30s, or seconds, not below zero")
	}
	return min(wait, h.waitMax), nil
}
