package kubernetes

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/scale"
)

type metrics struct {
	registry       *prometheus.Registry
	expiry, leader prometheus.Gauge
	admissions     *prometheus.HistogramVec
	failures       *prometheus.CounterVec
	services       *prometheus.GaugeVec
	scaler         *scale.Metrics
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		expiry: prometheus.NewGauge(prometheus.GaugeOpts{Name: "holdfast_operator_certificate_expiry_timestamp_seconds",
			Help: "End of the webhook's certificate, in Unix time."}),
		leader: prometheus.NewGauge(prometheus.GaugeOpts{Name: "holdfast_operator_leader", Help: "1 in the pod that runs the controllers."}),
		admissions: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "holdfast_operator_admission_seconds",
			Help: "Time for an answer of the webhook, by its HTTP status."}, []string{"code"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "holdfast_operator_failures_total",
			Help: "Attempts that have failed and are repeated."}, []string{"task"}),
		services: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "holdfast_operator_stateful_services",
			Help: "StatefulServices by the summary of their status."}, []string{"summary"}),
	}
	m.registry.MustRegister(m.expiry, m.leader, m.admissions, m.failures, m.services,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.scaler = scale.NewMetrics(m.registry)
	return m
}

// failures counts the failures of a task that repeats, and logs those that are news.
type failures struct {
	log     *slog.Logger
	counter prometheus.Counter
	last    string // empty after a success
}

func (o *operator) failures(task string) *failures {
	return &failures{log: o.Log.With("task", task), counter: o.metrics.failures.WithLabelValues(task)}
}

// note takes the result of an attempt.
func (f *failures) note(err error) {
	if err == nil {
		if f.last != "" {
			f.log.Info("a task works again")
		}
		f.last = ""
		return
	}
	f.counter.Inc()
	if f.last != err.Error() {
		f.log.Warn("a task has failed, and is retried", "error", err)
	}
	f.last = err.Error()
}
