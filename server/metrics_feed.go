package server

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// feedMetrics has the counters of each feed. It is filled before the first turn.
type feedMetrics map[string]*[feed.CounterCount]prometheus.Counter

// register makes each series at once, so that an alert sees its first increase.
func (m feedMetrics) register(r *prometheus.Registry, g *gate) {
	counter := func(name, help string, labels ...string) func(...string) prometheus.Counter {
		counters := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		r.MustRegister(counters)
		return counters.WithLabelValues
	}

	appends := counter("holdfast_feed_appends_total", "Turns that have appended an entry.", "feed")
	posts := counter("holdfast_feed_deliveries_total", "Posts to endpoints, by outcome: succeeded or failed.", "feed", "outcome")
	missed := counter("holdfast_feed_missed_entries_total", "Entries that were trimmed before an endpoint had them.", "feed")
	off := counter("holdfast_feed_endpoints_switched_off_total", "Endpoints that have failed for too long, or have answered 410.", "feed")
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "holdfast_feed_listeners", Help: "Streams and requests that wait at this node for an entry."},
		func() float64 { return float64(g.listeners.Load()) }))

	for _, kind := range g.description.Kinds {
		if name, ok := strings.CutPrefix(kind.Name, feed.KindPrefix); ok {
			m[name] = &[...]prometheus.Counter{
				feed.Appended: appends(name), feed.Delivered: posts(name, "succeeded"), feed.Failed: posts(name, "failed"), feed.Missed: missed(name), feed.SwitchedOff: off(name),
			}
		}
	}
}

func (m feedMetrics) count(name string, c feed.Counter, n uint64) {
	if counters := m[name]; counters != nil {
		counters[c].Add(float64(n))
	}
}
