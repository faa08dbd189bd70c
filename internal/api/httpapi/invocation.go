package httpapi

import (
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func invocationRoutes() []route {
	return []route{
		{row: operations.Result, summary: "Return the status and result of a sent request", label: RouteInvocation,
			need: needCall, takes: []object{invocationParameter, waitParameter},
			gives: returns("The status, and the result or error", "Invocation"), serve: showInvocation},
	}
}

func showInvocation(c call) (any, *msg.Error) {
	wait, err := c.waitOf(c.values)
	if err != nil {
		return nil, err
	}
	return c.exchange(&translate.Parsed{Request: client.Request{Operation: client.Result, InvocationID: c.path.text(0)}, WaitMax: wait})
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
