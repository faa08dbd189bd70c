package httpapi

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func processRoutes() []route {
	return []route{
		{row: operations.Health, summary: "Report whether the process answers", label: RouteHealth,
			need: access.Need{Public: true}, anyQuery: true, gives: empty(http.StatusOK, "The process answers"),
			serve: func(call) (any, *msg.Error) { return answer.Health{Status: "ok"}, nil }},
		{row: operations.Ready, summary: "Report whether the server admits requests", label: RouteHealth,
			need: access.Need{Public: true}, anyQuery: true, gives: empty(http.StatusOK, "The server admits requests"), serve: serveReady},
		{row: operations.Metrics, summary: "Return metrics in the Prometheus text format", label: RouteMetrics,
			need: needMetrics, anyQuery: true, gives: empty(http.StatusOK, "The metrics"), serve: serveMetrics},
		{row: operations.OpenAPI, summary: "Return this document", label: RouteOpenAPI,
			need: needCall, anyQuery: true, gives: empty(http.StatusOK, "The document"),
			serve: func(c call) (any, *msg.Error) { return OpenAPI(c.door.Describe(), c.version), nil }},
		{row: operations.WhoAmI, summary: "Return the name and role of the caller",
			need: access.Need{Anyone: true}, shared: true, anyQuery: true, gives: returns("The caller", "Caller"), serve: serveCaller},
	}
}

func serveReady(c call) (any, *msg.Error) {
	if err := c.door.Ready(); err != nil {
		return nil, msg.Errorf(msg.CodeUnavailable, "%v", err)
	}
	return answer.Health{Status: "ready"}, nil
}

func serveMetrics(c call) (any, *msg.Error) {
	if c.metrics == nil {
		return nil, unknownPath(c.r.URL.EscapedPath())
	}
	c.metrics.ServeHTTP(c.w, c.r)
	return written(http.StatusOK), nil
}

func serveCaller(c call) (any, *msg.Error) {
	if caller := access.CallerFrom(c.r.Context()); caller != nil {
		return answer.Caller{Name: caller.Name, Role: string(caller.Role), Only: caller.Only, Prefix: caller.Prefix, Login: caller.Login}, nil
	}
	return answer.Caller{Role: string(access.Operate), Login: "none"}, nil
}
