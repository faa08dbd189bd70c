package scale

import "github.com/prometheus/client_golang/prometheus"

// Metrics has the metrics of the scaler. They outlast a call of Run.
type Metrics struct {
	deployments      *prometheus.GaugeVec
	scales, failures *prometheus.CounterVec
	unknown          prometheus.Gauge
}

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		deployments: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "holdfast_operator_idle_deployments",
			Help: "Deployments with holdfast.io/idle: running, stopped, or invalid and left alone."}, []string{"state"}),
		scales: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "holdfast_operator_scales_total",
			Help: "Deployments that were scaled up to 1, or down to 0."}, []string{"direction"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "holdfast_operator_scale_failures_total",
			Help: "Requests that have failed and are repeated: demand, scale or watch."}, []string{"request"}),
		unknown: prometheus.NewGauge(prometheus.GaugeOpts{Name: "holdfast_operator_demand_unknown",
			Help: "1 while the server does not answer, or lacks a part of the demand."}),
	}
	for _, direction := range []string{"up", "down"} {
		m.scales.WithLabelValues(direction)
	}
	for _, request := range []string{"demand", "scale", "watch"} {
		m.failures.WithLabelValues(request)
	}
	m.reset()
	r.MustRegister(m.deployments, m.scales, m.failures, m.unknown)
	return m
}

func (m *Metrics) count(byState map[string]int) {
	for _, state := range []string{stateRunning, stateStopped, stateInvalid} {
		m.deployments.WithLabelValues(state).Set(float64(byState[state]))
	}
}

// reset sets the gauges of a scaler that does not run.
func (m *Metrics) reset() {
	m.count(nil)
	m.unknown.Set(0)
}
