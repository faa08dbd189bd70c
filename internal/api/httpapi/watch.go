package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/redact"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// keepAliveEvery is shorter than the idle timeouts of common proxies.
const keepAliveEvery = 20 * time.Second

const watchDoc = "With ?watch, the answer is a stream of server-sent events with the state after each change. " +
	"The header Last-Event-ID, ?lastEventId= or ?version= resumes it. With ?watch&wait=, the answer is the next state as JSON."

func isWatch(r *http.Request, values url.Values) bool {
	return r.Method == http.MethodGet && values.Has("watch")
}

// isEventSource reports whether a watcher asks for a stream as the EventSource of a browser does.
func (c *call) isEventSource() bool {
	return c.r.Header.Get("Accept") == "text/event-stream" && !c.values.Has("wait")
}

// lastEventParameter replaces the header Last-Event-ID in polyfills of EventSource.
const lastEventParameter = "lastEventId"

// lastEventID returns the position of a stream that connects again, or "".
func lastEventID(r *http.Request, values url.Values) string {
	return cmp.Or(r.Header.Get("Last-Event-ID"), values.Get(lastEventParameter))
}

// watching returns the function of GET …?watch[&version=][&wait=] of an entity, a run or its progress.
func watching(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		request := c.request(operation)
		if err := c.parseWatch(&request); err != nil {
			return nil, err
		}
		return written(c.watch(&request)), nil
	}
}

func (c *call) watch(request *translate.Parsed) int {
	w := c.w
	seen := request.Version
	body, last, err := c.next(c.r.Context(), request)
	switch {
	case err != nil && err.Retryable() && c.isEventSource():
		// After an error status it would never connect again. After an empty stream it does.
	case err != nil:
		return writeError(w, err)
	case c.values.Has("wait"):
		return writeJSON(w, http.StatusOK, body)
	case last && request.Version == seen:
		w.WriteHeader(http.StatusNoContent) // otherwise an EventSource would connect again and again
		return http.StatusNoContent
	}
	beginEvents(w)
	request.WaitMax, request.Deadline = keepAliveEvery, time.Time{}
	for ; err == nil; body, last, err = c.next(c.r.Context(), request) {
		event := unchanged
		if request.Version != seen {
			seen, event = request.Version, fmt.Appendf(nil, "id: %d\ndata: %s\n\n", request.Version, bytes.Map(withoutLineEnds, body))
		}
		if !writeEvents(w, event) || last {
			return http.StatusOK
		}
	}
	_ = web.Write(w, fmt.Appendf(nil, ": %q\n\n", err.Error())) // the client connects again
	return http.StatusOK
}

// unchanged is a keep-alive.
var unchanged = []byte(": unchanged\n\n")

func beginEvents(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
}

// writeEvents reports whether the client still reads.
func writeEvents(w http.ResponseWriter, events []byte) bool {
	return web.Write(w, events) == nil && http.NewResponseController(w).Flush() == nil
}

// withoutLineEnds keeps JSON within one line of an event.
func withoutLineEnds(r rune) rune {
	if r == '\n' || r == '\r' {
		return ' '
	}
	return r
}

func (c *call) parseWatch(asked *translate.Parsed) (badWait *msg.Error) {
	values := c.values
	for name := range values {
		if name != "version" && name != "wait" && name != lastEventParameter && (name != "watch" || cmp.Or(values.Get(name), "true") != "true" && values.Get(name) != "1") {
			return queryError(name, values.Get(name), "want ?watch without a value, and besides it only version and wait")
		}
	}
	asked.Version = client.AnyVersion
	if text := cmp.Or(lastEventID(c.r, values), values.Get("version")); text != "" {
		var err error
		if asked.Version, err = strconv.ParseUint(text, 10, 64); err != nil {
			return msg.Invalid("the version is %.100q: want the id of the last event", text)
		}
	}
	asked.WaitMax, badWait = c.waitOf(values)
	return cmp.Or(badWait, c.parse(asked))
}

// next returns the state after the version of a request, and sets the version of that state. It has
// no queue: a slow watcher asks later, and gets the newest state. Last reports that the watch ends with it.
func (h *Handler) next(ctx context.Context, request *translate.Parsed) (body []byte, last bool, err *msg.Error) {
	state, err := translate.Exchange(ctx, h.door, request, h.now)
	if revoked, ok := errors.AsType[*msg.Error](context.Cause(ctx)); ok {
		return nil, false, revoked
	}
	if err != nil {
		return nil, false, err
	}
	request.Version = state.Version
	if state.Found && request.Operation == client.NextOfRun {
		state.Body, err = redact.WatchedRun(ctx, request.Kind, state.Body)
	}
	return state.Body, state.Ended && request.Operation == client.NextProgress, err
}
