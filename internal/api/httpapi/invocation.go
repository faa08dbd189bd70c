package httpapi

import (
	"context"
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
	request, err := h.translate(r, &client.Request{Operation: client.Result, InvocationID: path.text(0)})
	if err != nil {
		return writeError(w, err)
	}
	reply := h.await(r.Context(), request, wait)
	if reply.Status == msg.StatusUnknown && reply.Err != nil {
		return writeError(w, reply.Err)
	}
	return writeAnswer(w, http.StatusOK, request, &reply, translate.Details{})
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

// await sends a Describe or Result request. It waits for the end of the run or
// invocation, but not longer than wait and the request's deadline; then the reply shows
// the current state.
func (h *Handler) await(ctx context.Context, question *msg.Request, wait time.Duration) msg.Reply {
	waiting, cancel := context.WithTimeout(ctx, h.untilDeadline(question, wait))
	defer cancel()
	question.Deadline = 0 // after it, the reply still shows the current state
	if waiting.Err() != nil {
		return h.send(ctx, question)
	}
	return translate.Await(ctx, waiting, h.send, question)
}

// untilDeadline returns a wait that ends with the request's deadline or earlier.
func (h *Handler) untilDeadline(request *msg.Request, wait time.Duration) time.Duration {
	if request.Deadline == 0 {
		return wait
	}
	return min(wait, request.Deadline.Std().Sub(h.now()))
}

// send sends a copy of a request to the Door, which owns the copy.
func (h *Handler) send(ctx context.Context, request *msg.Request) msg.Reply {
	copied := *request
	return h.do(ctx, &copied)
}
