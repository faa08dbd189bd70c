package httpapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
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
	Hooks        Hooks                                          // default: there are none
	Metrics      http.Handler                                   // serves /metrics; default: the path does not exist
	Observe      func(route Route, status int, d time.Duration) // called after each request
	BodyBytesMax int64                                          // limit of a request's body; default BodyBytesMaxDefault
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
	hooks        Hooks
	metrics      http.Handler
	observe      func(route Route, status int, d time.Duration)
	bodyBytesMax int64
	waitMax      time.Duration
	now          func() time.Time
	version      string
}

var _ http.Handler = (*Handler)(nil)

// New returns a Handler.
func New(c Config) *Handler {
	h := &Handler{
		door:         limitedDoor{c.Door},
		cluster:      c.Cluster,
		replicas:     c.Replicas,
		pools:        c.Pools,
		demand:       c.Demand,
		connections:  c.Connections,
		views:        views.New(c.Door.Do),
		sql:          c.SQL,
		describeNode: c.DescribeNode,
		backups:      c.Backups,
		hooks:        c.Hooks,
		metrics:      c.Metrics,
		observe:      c.Observe,
		bodyBytesMax: c.BodyBytesMax,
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
	if h.now == nil {
		h.now = time.Now
	}
	if h.observe == nil {
		h.observe = func(Route, int, time.Duration) {}
	}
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
	RouteCount // number of routes
)

var routeNames = [RouteCount]string{
	"other", "call", "peek", "submit", "inspect", "exists", "delete", "list",
	"reminders", "invocation", "start", "describe", "history", "runs", "signal", "query",
	"control", "promise", "event", "topic", "survey", "watch", "operator", "health", "metrics", "openapi",
	"hook", "view", "feed",
}

func (r Route) String() string { return routeNames[r] }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := h.now()
	serve := (*Handler).serve
	if len(r.Header[headerPartial]) > 0 {
		serve = (*Handler).servePartial
	}
	route, status := serve(h, w, r)
	if r.Context().Err() != nil {
		status = statusClientClosed
	}
	h.observe(route, status, h.now().Sub(began))
}

// statusClientClosed is the status in metrics of a request whose client disconnected.
const statusClientClosed = 499

func (h *Handler) serve(w http.ResponseWriter, r *http.Request) (Route, int) {
	path := r.URL.EscapedPath()
	if rest, ok := strings.CutPrefix(path, "/v1/entities/"); ok {
		return h.serveEntities(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/workflows/"); ok {
		return h.serveWorkflows(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/promises/"); ok {
		return RoutePromise, h.servePromise(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/invocations/"); ok {
		return RouteInvocation, h.serveInvocation(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/events/"); ok {
		return RouteEvent, h.serveEvent(w, r, cutPath(rest))
	}
	if path == "/v1/topics" {
		return RouteTopic, h.listTopics(w, r)
	}
	if rest, ok := strings.CutPrefix(path, "/v1/topics/"); ok {
		return RouteTopic, h.serveTopic(w, r, cutPath(rest))
	}
	if rest, ok := strings.CutPrefix(path, "/v1/views/"); ok {
		return RouteView, h.serveView(w, r, cutPath(rest))
	}
	if below, ok := strings.CutPrefix(path, "/v1/feeds"); ok && (below == "" || below[0] == '/') {
		return h.serveFeeds(w, r, below)
	}
	return h.serveSurvey(w, r, path)
}

// serveOperator serves the paths for operators: replicas, the cluster, locks, parked entities and dead
// letters.
func (h *Handler) serveOperator(w http.ResponseWriter, r *http.Request, path string) (Route, int) {
	if path == PoolsPath {
		return RouteOperator, h.pools.serve(w, r)
	}
	if path == DemandPath {
		return RouteWatch, h.serveDemand(w, r)
	}
	if rest, ok := strings.CutPrefix(path, "/v1/erase/"); ok {
		return RouteOperator, h.serveErase(w, r, cutPath(rest))
	}
	if path == "/v1/compact" {
		return RouteOperator, h.serveCompact(w, r)
	}
	if path == "/v1/inventory" {
		return RouteSurvey, h.serveInventory(w, r)
	}
	if path == "/v1/replicas" {
		return RouteOperator, h.serveReplicas(w, r)
	}
	if rest, ok := strings.CutPrefix(path, "/v1/replicas/"); ok {
		return RouteOperator, h.changeReplicas(w, r, cutPath(rest))
	}
	if path == "/v1/cluster" {
		return RouteOperator, h.serveCluster(w, r)
	}
	if path == "/v1/cluster/files/claim" {
		return RouteOperator, h.claimFiles(w, r)
	}
	if rest, ok := strings.CutPrefix(path, "/v1/cluster/"); ok {
		return RouteOperator, h.changeCluster(w, r, cutPath(rest))
	}
	if path == "/v1/locks" {
		return RouteOperator, h.list(w, r, client.Request{Operation: translate.ListLocks})
	}
	if rest, ok := strings.CutPrefix(path, "/v1/locks/"); ok {
		return RouteOperator, h.serveLock(w, r, cutPath(rest))
	}
	if path == "/v1/parked" {
		return RouteOperator, h.list(w, r, client.Request{Operation: translate.ListParked})
	}
	if rest, ok := strings.CutPrefix(path, "/v1/parked/"); ok {
		return RouteOperator, h.serveParked(w, r, cutPath(rest))
	}
	if path == "/v1/dead-letters" {
		return RouteOperator, h.list(w, r, client.Request{Operation: translate.ListDeadLetters})
	}
	if rest, ok := strings.CutPrefix(path, "/v1/dead-letters/"); ok {
		return RouteOperator, h.serveDeadLetter(w, r, cutPath(rest))
	}
	return h.serveProcess(w, r, path)
}

// serveProcess serves the paths about the process.
func (h *Handler) serveProcess(w http.ResponseWriter, r *http.Request, path string) (Route, int) {
	switch {
	case path == "/healthz":
		return RouteHealth, h.serveHealth(w, r)
	case path == "/readyz":
		return RouteHealth, h.serveReady(w, r)
	case path == "/v1/whoami":
		return RouteOther, h.serveCaller(w, r)
	case strings.HasPrefix(path, HooksPath):
		return RouteHook, h.hooks.serve(w, r, cutPath(path[len(HooksPath):]))
	case IsBackupPath(path):
		return RouteOperator, h.backups.serve(w, r)
	case path == "/openapi.json":
		return RouteOpenAPI, h.serveOpenAPI(w, r)
	case path == "/metrics" && h.metrics != nil:
		return RouteMetrics, h.serveMetrics(w, r)
	case strings.HasPrefix(path, "/v1/namespaces/"):
		return RouteOther, writeError(w, msg.NotFound("namespaces are not supported: remove /namespaces/{namespace}"))
	default:
		return RouteOther, writeError(w, unknownPath(path))
	}
}

// Refuse writes the answer to a request that package web has refused.
func (h *Handler) Refuse(w http.ResponseWriter, _ *http.Request, reason error) {
	h.observe(RouteOther, writeError(w, msg.Errorf(msg.CodeDenied, "%v", reason)), 0)
}
