package server

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// errorCodesMax limits the values of the label "code", because applications define codes.
// Errors with further codes are counted as "other".
const errorCodesMax = 100

// metrics has the metrics of a server. They are in a separate registry, so that their names
// cannot conflict with those of the application.
type metrics struct {
	registry    *prometheus.Registry
	requestTime [msg.OperationCount]latency
	errors      codeCounter
	httpTime    [httpapi.RouteCount]latency
	http        statusCounter
	node        *nodeCollector
	backups     backupCollector
	pools       poolCollector
	ready       func() error // see gate.Ready
	polled      func() int   // see session.Poller.Connections
	upgrader    atomic.Pointer[httpapi.Upgrader]
}

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry(), node: newNodeCollector(), ready: func() error { return nil }, polled: func() int { return 0 }}
	m.registry.MustRegister(&m.backups, &m.pools, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_ready",
		Help: "1 while /readyz answers 200, otherwise 0.",
	}, m.readiness), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_client_connections",
		Help: "Open binary connections of Go clients. Their requests count as HTTP requests.",
	}, m.connections), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_polled_connections",
		Help: "Connections of workers, sidecars and Cloudstate's proxies that use plain HTTP, because a proxy drops their upgrade.",
	}, func() float64 { return float64(m.polled()) }))
	requestTime := &latencyCollector{prometheus.NewDesc("holdfast_request_duration_seconds",
		"Time from the admission of a request, over HTTP or in process, until its answer.", []string{"operation"}, nil), time.Now(), m.requestTime[:]}
	httpTime := &latencyCollector{prometheus.NewDesc("holdfast_http_request_duration_seconds",
		"Time from the head of an HTTP request until its answer was written.", []string{"route"}, nil), time.Now(), m.httpTime[:]}
	m.errors.counters = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_request_errors_total",
		Help: "Requests, over HTTP or in process, that were answered with an error, by code.",
	}, []string{"code"})
	m.http.counters = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_http_requests_total",
		Help: "HTTP requests by route and status. 499 means that the client has disconnected.",
	}, []string{"route", "status"})
	for operation := range msg.OperationCount {
		m.requestTime[operation].label = operation.Name()
	}
	for route := range httpapi.RouteCount {
		m.httpTime[route].label = route.String()
	}
	m.registry.MustRegister(requestTime, httpTime, m.errors.counters, m.http.counters, m.node)
	return m
}

func (m *metrics) readiness() float64 {
	if m.ready() != nil {
		return 0
	}
	return 1
}

func (m *metrics) connections() float64 {
	if u := m.upgrader.Load(); u != nil {
		return float64(u.Connections())
	}
	return 0
}

func (m *metrics) handler() http.Handler { return metricsHandler(m.registry) }

// metricsHandler serves a registry with the metrics of the process.
func metricsHandler(registry *prometheus.Registry) http.Handler {
	process := prometheus.NewRegistry() // Config.Registerer may have these already
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(prometheus.Gatherers{registry, process}, promhttp.HandlerOpts{Registry: process})
}

// request records a request that the gate has admitted.
func (m *metrics) request(operation msg.Operation, failed *msg.Error, d time.Duration) {
	m.requestTime[operation].observe(d)
	if failed != nil {
		m.errors.add(failed.Code)
	}
}

// httpRequest records a request of the HTTP interface.
func (m *metrics) httpRequest(route httpapi.Route, status int, d time.Duration) {
	m.httpTime[route].observe(d)
	m.http.add(route, status)
}

// statusCounter counts HTTP requests by route and status. It caches the counters, because a
// lookup by labels is slow.
type statusCounter struct {
	counters *prometheus.CounterVec
	known    [httpapi.RouteCount][600]atomic.Pointer[prometheus.Counter]
}

func (c *statusCounter) add(route httpapi.Route, status int) {
	if status < 0 || status >= len(c.known[route]) {
		status = 0
	}
	counter := c.known[route][status].Load()
	if counter == nil {
		made := c.counters.WithLabelValues(route.String(), strconv.Itoa(status))
		counter = &made
		c.known[route][status].Store(counter)
	}
	(*counter).Inc()
}

// codeCounter counts errors by code, up to errorCodesMax codes.
type codeCounter struct {
	counters *prometheus.CounterVec

	mu    sync.RWMutex
	known map[string]prometheus.Counter
}

func (c *codeCounter) add(code string) {
	c.mu.RLock()
	counter := c.known[code]
	c.mu.RUnlock()
	if counter == nil {
		counter = c.make(code)
	}
	counter.Inc()
}

func (c *codeCounter) make(code string) prometheus.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil {
		c.known = make(map[string]prometheus.Counter)
	}
	if len(c.known) >= errorCodesMax {
		return c.counters.WithLabelValues("other")
	}
	counter := c.counters.WithLabelValues(code)
	c.known[code] = counter
	return counter
}
