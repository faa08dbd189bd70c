package proxy

import (
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
)

type counter uint8

// The last eight are two groups for countState.
const (
	activatedEntities counter = iota
	passivatedEntities
	failedEntities
	failedRecoveries
	receivedCommands
	stashedCommands
	unstashedCommands
	failedCommands
	completedCommands
	refusedCommands
	repeatedCommands
	conflicts
	skippedEvents
	failedPersists
	persistedEvents
	persistedEventBytes
	persistedSnapshots
	persistedSnapshotBytes
	loadedEvents
	loadedEventBytes
	loadedSnapshots
	loadedSnapshotBytes
)

var counters = [...]prometheus.Opts{
	activatedEntities:      {Name: "activated_entities_total", Help: "Streams that were opened."},
	passivatedEntities:     {Name: "passivated_entities_total", Help: "Streams that were closed."},
	failedEntities:         {Name: "failed_entities_total", Help: "Commands that were given up."},
	failedRecoveries:       {Name: "recovery_failed_total", Help: "Replays that have failed."},
	receivedCommands:       {Name: "received_commands_total", Help: "Commands that have begun."},
	stashedCommands:        {Name: "stashed_commands_total", Help: "Commands that had to wait for their entity."},
	unstashedCommands:      {Name: "unstashed_commands_total", Help: "Commands whose wait has ended."},
	failedCommands:         {Name: "failed_commands_total", Help: "Replies with a failure."},
	completedCommands:      {Name: "completed_commands_total", Help: "Commands that have ended."},
	refusedCommands:        {Name: "refused_commands_total", Help: "Commands for which there was no room."},
	repeatedCommands:       {Name: "repeated_commands_total", Help: "Commands that were sent again after their stream broke."},
	conflicts:              {Name: "conflicts_total", Help: "Commits after a change by another proxy."},
	skippedEvents:          {Name: "skipped_events_total", Help: "Events for whose type a consumer has no method."},
	failedPersists:         {Name: "persist_failed_total", Help: "Commits that the server has refused."},
	persistedEvents:        {Name: "persisted_events_total", Help: "Events that were stored."},
	persistedEventBytes:    {Name: "persisted_event_bytes_total", Help: "Bytes of events that were stored."},
	persistedSnapshots:     {Name: "persisted_snapshots_total", Help: "Snapshots and values that were stored."},
	persistedSnapshotBytes: {Name: "persisted_snapshot_bytes_total", Help: "Bytes of snapshots and values that were stored."},
	loadedEvents:           {Name: "loaded_events_total", Help: "Events that were replayed."},
	loadedEventBytes:       {Name: "loaded_event_bytes_total", Help: "Bytes of events that were replayed."},
	loadedSnapshots:        {Name: "loaded_snapshots_total", Help: "Snapshots and values that were replayed."},
	loadedSnapshotBytes:    {Name: "loaded_snapshot_bytes_total", Help: "Bytes of snapshots and values that were replayed."},
}

type timing uint8

const (
	activeTime timing = iota
	recoveryTime
	stashTime
	processingTime
	persistTime
	totalTime
)

var timings = [...]prometheus.Opts{
	activeTime:     {Name: "entity_active_time_seconds", Help: "Lifetimes of streams."},
	recoveryTime:   {Name: "recovery_time_seconds", Help: "Durations of replays."},
	stashTime:      {Name: "command_stash_time_seconds", Help: "Waits of commands for their entity."},
	processingTime: {Name: "command_processing_time_seconds", Help: "Waits for replies of the user function."},
	persistTime:    {Name: "persist_time_seconds", Help: "Durations of commits."},
	totalTime:      {Name: "command_total_time_seconds", Help: "Durations of commands."},
}

// metrics has the metrics of a proxy.
type metrics struct {
	registry *prometheus.Registry
	commands prometheus.Gauge
	services map[entityKey]*series // without the key of the target; Proxy.mu guards it

	starts            prometheus.Histogram // these three are nil before addStarts
	lateStarts, stops prometheus.Counter
}

// series has the metrics of one service.
type series struct {
	counters [len(counters)]prometheus.Counter
	timings  [len(timings)]prometheus.Histogram
}

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry(), services: map[entityKey]*series{},
		commands: prometheus.NewGauge(prometheus.GaugeOpts{Name: "cloudstate_commands_in_progress", Help: "Commands that run or wait in the proxy."})}
	m.registry.MustRegister(m.commands)
	return m
}

// addStarts adds the metrics of a user function that runs on demand.
func (m *metrics) addStarts(isConnected func() bool) {
	m.starts = prometheus.NewHistogram(prometheus.HistogramOpts{Name: "cloudstate_function_start_seconds", Help: "With --idle: waits for a start of the user function.",
		Buckets: prometheus.ExponentialBuckets(0.01, 2, 14)}) // up to 82 s
	m.lateStarts = prometheus.NewCounter(prometheus.CounterOpts{Name: "cloudstate_function_late_starts_total", Help: "With --idle: starts that have exceeded --command-timeout."})
	m.stops = prometheus.NewCounter(prometheus.CounterOpts{Name: "cloudstate_function_idle_stops_total", Help: "With --idle: times that the idle user function was stopped or released."})
	connected := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "cloudstate_function_connected", Help: "With --idle: 1 while the proxy has a user function."}, func() float64 {
		if isConnected() {
			return 1
		}
		return 0
	})
	m.registry.MustRegister(m.starts, m.lateStarts, m.stops, connected)
}

// Metrics returns a handler that serves the metrics in the format of Prometheus.
func (p *Proxy) Metrics() http.Handler {
	return promhttp.HandlerFor(p.metrics.registry, promhttp.HandlerOpts{})
}

// of returns the series of an entity's service. Their names begin with the kind, as in
// cloudstate_eventsourced_received_commands_total.
func (m *metrics) of(key entityKey) *series {
	key.target.Key = ""
	if s := m.services[key]; s != nil {
		return s
	}
	s, prefix, labels := new(series), strings.ReplaceAll(key.target.Kind[1:], "-", "_"), prometheus.Labels{"entity_name": key.service}
	for n, o := range counters {
		s.counters[n] = prometheus.NewCounter(prometheus.CounterOpts{Namespace: prefix, Name: o.Name, Help: o.Help, ConstLabels: labels})
		m.registry.MustRegister(s.counters[n])
	}
	for n, o := range timings {
		s.timings[n] = prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: prefix, Name: o.Name, Help: o.Help, ConstLabels: labels,
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 11)}) // up to 105 s
		m.registry.MustRegister(s.timings[n])
	}
	m.services[key] = s
	return s
}

func (s *series) count(c counter, by int) { s.counters[c].Add(float64(by)) }

func (s *series) observe(t timing, since time.Time) {
	s.timings[t].Observe(time.Since(since).Seconds())
}

// countState adds to the four counters that begin with persistedEvents or loadedEvents.
func (s *series) countState(first counter, events []cloudstate.Any, snapshot *cloudstate.Any) {
	s.count(first, len(events))
	for _, e := range events {
		s.count(first+1, len(e.Value))
	}
	if snapshot != nil {
		s.count(first+2, 1)
		s.count(first+3, len(snapshot.Value))
	}
}
