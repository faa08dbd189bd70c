package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// connectCollector asks the sources and sinks, of which operators can set only a bounded number. Every node
// of a cluster reports the same values.
type connectCollector struct {
	gate                 *gate
	config               *connect.Config
	source, sink         steeringMetrics
	open, letters, taken *prometheus.Desc
	unlisted             *prometheus.Desc
	behind, stopped      *prometheus.Desc // of subscriptions
}

// steeringMetrics are those that sources and sinks both have.
type steeringMetrics struct{ lag, paused, problem *prometheus.Desc }

var _ prometheus.Collector = (*connectCollector)(nil)

func newConnectCollector(g *gate, config *connect.Config) *connectCollector {
	describe := func(word, name, help string) *prometheus.Desc {
		return prometheus.NewDesc("holdfast_"+word+"_"+name, help, []string{word}, nil)
	}
	steering := func(word, unit, lagHelp string) steeringMetrics {
		return steeringMetrics{
			lag:     describe(word, "lag_"+unit, lagHelp),
			paused:  describe(word, "paused", "1 while the "+word+" is paused, otherwise 0."),
			problem: describe(word, "problem", "1 while the "+word+" has a problem, otherwise 0."),
		}
	}

	return &connectCollector{
		gate: g, config: config,
		unlisted: prometheus.NewDesc("holdfast_sources_and_sinks_unanswered", "1 while their list does not answer, so that their metrics are absent, otherwise 0.", nil, nil),

		source:  steering("source", "records", "Offsets that are not read, and open records. Absent while the broker does not answer."),
		sink:    steering("sink", "events", "Events, or rows of a view, that the broker has not acknowledged."),
		open:    describe("source", "open_records", "Records that are read, and whose target has not run."),
		letters: describe("source", "dead_letters", "Dead letters that the source keeps."),
		taken:   describe("source", "records_total", "Records that have taken effect."),

		behind: prometheus.NewDesc("holdfast_subscription_lag_events",
			"Events that the subscription has not delivered. May be absent while they are fewer than 100 and it has no problem.", []string{"topic", "subscription"}, nil),
		stopped: prometheus.NewDesc("holdfast_subscription_problem",
			"1 while the subscription has a problem, otherwise 0 or absent.", []string{"topic", "subscription"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *connectCollector) Describe(to chan<- *prometheus.Desc) {
	to <- c.unlisted
	for _, d := range []*prometheus.Desc{c.source.lag, c.source.paused, c.source.problem, c.open, c.letters, c.taken, c.sink.lag, c.sink.paused, c.sink.problem, c.behind, c.stopped} {
		to <- d
	}
}

// Collect implements prometheus.Collector. A source or sink whose partition does not answer in time has only
// its problem.
func (c *connectCollector) Collect(to chan<- prometheus.Metric) {
	if phase(c.gate.phase.Load()) != phaseOpen {
		return
	}
	ctx, cancel := context.WithTimeout(c.gate.waiting, collectTime)
	defer cancel()

	gauge := func(d *prometheus.Desc, name string, value float64) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, name)
	}
	one := map[bool]float64{true: 1}

	all, err := connect.Operator{Door: c.gate.door, Config: c.config}.Survey(ctx) // past the gate, which would count it
	to <- prometheus.MustNewConstMetric(c.unlisted, prometheus.GaugeValue, one[err != nil])

	for _, s := range all.Sources {
		gauge(c.source.problem, s.Name, one[s.Problem != ""])
		if s.To == "" {
			continue
		}
		gauge(c.source.paused, s.Name, one[s.Paused])
		gauge(c.open, s.Name, float64(s.Open))
		gauge(c.letters, s.Name, float64(s.DeadLetters))
		to <- prometheus.MustNewConstMetric(c.taken, prometheus.CounterValue, float64(s.Taken), s.Name)
		if s.Lag != nil {
			gauge(c.source.lag, s.Name, float64(*s.Lag))
		}
	}

	for _, s := range all.Subscriptions() {
		to <- prometheus.MustNewConstMetric(c.behind, prometheus.GaugeValue, float64(s.Lag), s.Topic, s.Name)
		to <- prometheus.MustNewConstMetric(c.stopped, prometheus.GaugeValue, one[s.Problem != ""], s.Topic, s.Name)
	}

	for _, s := range all.Sinks {
		gauge(c.sink.problem, s.Name, one[s.Problem != ""])
		if s.To != "" {
			gauge(c.sink.paused, s.Name, one[s.Paused])
			gauge(c.sink.lag, s.Name, float64(s.Lag))
		}
	}
}
