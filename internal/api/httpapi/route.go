package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// route adds the rights, the handler and the documentation to an operation of the table. The router, the rights,
// the metrics and the OpenAPI document all read it.
type route struct {
	row    *operations.Row
	filter string // the parameter that limits a caller; needOf explains it, and the meanings in the row's path

	summary   string      // in the OpenAPI document, which leaves out a row without a name
	doc       string      // may be empty
	label     Route       // in metrics
	need      access.Need // without a Role: operate without limits
	takes     []object    // describes the parameters and headers, except for plain parameters of the path
	body      object      // nil: the router refuses a body, unless the request only reads
	gives, or result      // or is a second result, which serve writes itself

	serve serveFunc // nil: package server answers before the Handler
	watch serveFunc // serves GET with ?watch, and checks its own parameters

	// refine adapts the need to the query. It must read a value with the function that carries it out.
	refine func(access.Need, url.Values) access.Need

	shared     bool                   // package server may answer in place of serve; see Handler.Port
	anyQuery   bool                   // unknown parameters are ignored, as probes and webhooks need
	mayBeEmpty []string               // replaces the variable of that name
	labelOf    func(url.Values) Route // replaces label

	// A route of entities or workflows is documented once for each kind, or with forHandler for each handler
	// that the function accepts. Both functions adapt a copy of the route.
	forKind    func(*route, *msg.Kind)
	forHandler func(*route, *msg.Kind, *msg.Handler) bool
}

// serveFunc returns the body of an answer, or written. The call is a value, so that it needs no allocation.
type serveFunc func(call) (any, *msg.Error)

// written is the status of an answer that a serveFunc has written itself.
type written int

// call is a request whose method and query suit its route.
type call struct {
	*Handler
	Parsed
	w http.ResponseWriter
	r *http.Request
}

// serverRoutes returns the routes that do not depend on the program.
func serverRoutes() []route {
	return slices.Concat(activateRoutes(), backupRoutes(), bulkRoutes(), clusterRoutes(), compactRoutes(), demandRoutes(), eraseRoutes(),
		eventRoutes(), feedRoutes(), hookRoutes(), inventoryRoutes(), invocationRoutes(), operatorRoutes(), poolRoutes(),
		processRoutes(), promiseRoutes(), queueRoutes(), replicaRoutes(), scheduleRoutes(), sinkRoutes(), sourceRoutes(),
		sqlRoutes(), surveyRoutes(), topicRoutes(), viewRoutes(), waitingRoutes())
}

// labelled sets the label of the routes that have none.
func labelled(label Route, routes []route) []route {
	for i := range routes {
		routes[i].label = cmp.Or(routes[i].label, label)
	}
	return routes
}
