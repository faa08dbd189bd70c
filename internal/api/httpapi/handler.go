package httpapi

import (
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// Defaults of Config.
const (
	BodyBytesMaxDefault = 8 << 20
	WaitMaxDefault      = 5 * time.Minute
)

// Config configures a Handler. Door is required.
type Config struct {
	Door         Door
	Cluster      func() (Cluster, *msg.Error)                   // returns the node once it has joined; default: there is no cluster
	Pools        Pools                                          // default: there are none
	Demand       Demand                                         // default: there is none
	Connections  *connect.Config                                // of sources and sinks; default: there are none
	Replicas     func() (Replicas, *msg.Error)                  // returns the replica once it runs; default: there are none
	SQL          survey.SQL                                     // serves /v1/query; default: the answer says how to get it
	DescribeNode func(*answer.Overview)                         // sets the members about the process
	Backups      Backups                                        // default: the paths do not exist
	Restore      Restore                                        // default: the data is never held
	Hooks        Hooks                                          // default: there are none
	Resume       translate.Resumer                              // default: there are no services
	Metrics      http.Handler                                   // serves /metrics; default: the path does not exist
	Observe      func(route Route, status int, d time.Duration) // called after each request
	BodyBytesMax int64                                          // limit of a request's body; default BodyBytesMaxDefault
	Memory       func() *shortage.Watch                         // returns the watch that counts large bodies, or nil; default: none does
	WaitMax      time.Duration                                  // longer ?wait= are shortened to it; default WaitMaxDefault
	Now          func() time.Time                               // default time.Now
	Version      string                                         // in /openapi.json, if the program has no code version
}

// Handler serves the HTTP interface. It is safe for concurrent use.
type Handler struct {
	door         Door
	listens      ListenDoor // may be nil
	cluster      func() (Cluster, *msg.Error)
	pools        Pools
	demand       Demand
	connections  *connect.Config
	replicas     func() (Replicas, *msg.Error)
	survey       *survey.Reader
	views        *views.Views
	sql          survey.SQL
	describeNode func(*answer.Overview)
	backups      Backups
	restore      Restore
	hooks        Hooks
	resume       translate.Resumer
	metrics      http.Handler
	observe      func(route Route, status int, d time.Duration)
	bodyBytesMax int64
	memory       func() *shortage.Watch
	waitMax      time.Duration
	now          func() time.Time
	version      string
	resolve      func(kind, handler string) string // presentName, allocated once
}

var _ http.Handler = (*Handler)(nil)

// New returns a Handler.
func New(c Config) *Handler {
	h := &Handler{
		door:         c.Door,
		cluster:      c.Cluster,
		replicas:     c.Replicas,
		pools:        c.Pools,
		demand:       c.Demand,
		connections:  c.Connections,
		views:        views.New(c.Door.Do),
		sql:          c.SQL,
		describeNode: c.DescribeNode,
		backups:      c.Backups,
		restore:      c.Restore,
		hooks:        c.Hooks,
		resume:       c.Resume,
		metrics:      c.Metrics,
		observe:      c.Observe,
		bodyBytesMax: c.BodyBytesMax,
		memory:       c.Memory,
		waitMax:      c.WaitMax,
		now:          c.Now,
		version:      c.Version,
	}
	if h.bodyBytesMax == 0 {
		h.bodyBytesMax = BodyBytesMaxDefault
	}
	if h.waitMax == 0 {
		h.waitMax = WaitMaxDefault
	}
	if h.cluster == nil {
		h.cluster = noCluster
	}
	if h.replicas == nil {
		h.replicas = noReplicas
	}
	if h.memory == nil {
		h.memory = func() *shortage.Watch { return nil }
	}
	if h.now == nil {
		h.now = time.Now
	}
	if h.observe == nil {
		h.observe = func(Route, int, time.Duration) {}
	}
	h.resolve = h.presentName
	h.listens, _ = c.Door.(ListenDoor)
	h.survey = survey.New(survey.Config{Door: c.Door, Now: h.now})
	return h
}

// Route is a group of paths, which metrics have as a label.
type Route uint8

// The routes.
const (
	RouteOther Route = iota
	RouteCall
	RoutePeek
	RouteSubmit
	RouteInspect
	RouteExists
	RouteDelete
	RouteList
	RouteReminders
	RouteInvocation
	RouteStart
	RouteDescribe
	RouteHistory
	RouteRuns
	RouteSignal
	RouteQuery
	RouteControl
	RoutePromise
	RouteEvent
	RouteTopic
	RouteSurvey
	RouteWatch
	RouteOperator
	RouteHealth
	RouteMetrics
	RouteOpenAPI
	RouteHook
	RouteView
	RouteFeed
	RouteRequest
	RouteAwait
	RouteCount // number of routes
)

var routeNames = [RouteCount]string{
	"other", "call", "peek", "submit", "inspect", "exists", "delete", "list",
	"reminders", "invocation", "start", "describe", "history", "runs", "signal", "query",
	"control", "promise", "event", "topic", "survey", "watch", "operator", "health", "metrics", "openapi",
	"hook", "view", "feed", "request", "await",
}

func (r Route) String() string { return routeNames[r] }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.Serve(w, r, parseRequest(r))
}

// Serve answers a request, given its result from [Handler.Parse].
func (h *Handler) Serve(w http.ResponseWriter, r *http.Request, p Parsed) {
	began := time.Now() // the server's clock may jump, or run at half speed
	if _, counted := r.Body.(frameBody); !counted && p.route != nil {
		var body *shortage.Body
		r, body = h.memory().CountBody(r, p.route.label.bodyCost())
		defer body.End()
		if p.route.need.Public {
			body.Discount()
		}
	}

	var route Route
	var status int
	if len(r.Header[headerPartial]) > 0 {
		route, status = h.servePartial(w, r, &p)
	} else {
		route, status = h.serve(w, r, &p)
	}
	if r.Context().Err() != nil {
		status = statusClientClosed
	}
	h.observe(route, status, time.Since(began))
}

// bodyCost returns the cost of a body at the route.
func (r Route) bodyCost() shortage.Cost {
	if r == RouteCall || r == RoutePeek || r == RouteQuery {
		return shortage.Handled
	}
	return shortage.Stored
}

// statusClientClosed is the status in metrics of a request whose client disconnected.
const statusClientClosed = 499

// Refuse writes the answer to a request that package web has refused.
func (h *Handler) Refuse(w http.ResponseWriter, _ *http.Request, reason error) {
	h.observe(RouteOther, writeError(w, msg.Errorf(msg.CodeDenied, "%v", reason).AsRefusal()), 0)
}
