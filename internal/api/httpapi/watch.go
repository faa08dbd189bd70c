package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// keepAliveEvery is shorter than the idle timeouts of common proxies.
const keepAliveEvery = 20 * time.Second

const watchDoc = "With ?watch, the answer is a stream of server-sent events with the state after each change. " +
	"The header Last-Event-ID or ?version= resumes it. With ?watch&wait=, the answer is the next state as JSON."

func isWatch(r *http.Request) bool {
	return r.URL.RawQuery != "" && r.Method == http.MethodGet && r.URL.Query().Has("watch")
}

// isEventSource reports whether a watcher asks for a stream as the EventSource of a browser does.
func isEventSource(r *http.Request) bool {
	return r.Header.Get("Accept") == "text/event-stream" && !r.URL.Query().Has("wait")
}

// watch serves GET …?watch[&version=][&wait=] of an entity or a run.
func (h *Handler) watch(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	request, wait, err := h.parseWatch(r, asked)
	if err != nil {
		return writeError(w, err)
	}
	seen := request.Version
	body, err := h.next(r.Context(), request, wait)
	switch {
	case err != nil && err.Retryable() && isEventSource(r):
		// After an error status it would never connect again. After an empty stream it does.
	case err != nil:
		return writeError(w, err)
	case r.URL.Query().Has("wait"):
		return writeJSON(w, http.StatusOK, body)
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
	for ; err == nil; body, err = h.next(r.Context(), request, keepAliveEvery) {
		event := []byte(": unchanged\n\n")
		if request.Version != seen {
			seen, event = request.Version, fmt.Appendf(nil, "id: %d\ndata: %s\n\n", request.Version, bytes.Map(withoutLineEnds, body))
		}
		if web.Write(w, event) != nil || http.NewResponseController(w).Flush() != nil {
			return http.StatusOK
		}
	}
	_ = web.Write(w, fmt.Appendf(nil, ": %q\n\n", err.Error())) // the client connects again
	return http.StatusOK
}

// withoutLineEnds keeps JSON within one line of an event.
func withoutLineEnds(r rune) rune {
	if r == '\n' || r == '\r' {
		return ' '
	}
	return r
}

func (h *Handler) parseWatch(r *http.Request, asked client.Request) (*msg.Request, time.Duration, *msg.Error) {
	values := r.URL.Query()
	for name := range values {
		if name != "version" && name != "wait" && (name != "watch" || cmp.Or(values.Get(name), "true") != "true" && values.Get(name) != "1") {
			return nil, 0, queryError(name, values.Get(name), "want ?watch without a value, and besides it only version and wait")
		}
	}
	asked.Version = client.AnyVersion
	if text := cmp.Or(r.Header.Get("Last-Event-ID"), values.Get("version")); text != "" {
		var err error
		if asked.Version, err = strconv.ParseUint(text, 10, 64); err != nil {
			return nil, 0, msg.Invalid("the version is %.100q: want the id of the last event", text)
		}
	}
	wait, badWait := h.waitOf(values)
	request, badRequest := h.translate(r, &asked)
	return request, wait, cmp.Or(badWait, badRequest)
}

// next returns the state after the version of a request, and sets the version of that state. It has
// no queue: a slow watcher asks later, and gets the newest state.
func (h *Handler) next(ctx context.Context, request *msg.Request, wait time.Duration) ([]byte, *msg.Error) {
	request.Wait = false // await sets it if there is time
	reply := h.await(ctx, request, wait)
	if revoked, ok := errors.AsType[*msg.Error](context.Cause(ctx)); ok {
		return nil, revoked
	}
	if reply.Err != nil {
		return nil, reply.Err
	}
	request.Version = reply.Version
	state, err := translate.Watched(ctx, h.door, request, &reply)
	if err == nil && reply.Found && request.Mode == msg.ModeWorkflow && !readsHistory(ctx, request.Target.Kind) {
		return onlyStatus(state.Body)
	}
	return state.Body, err
}
