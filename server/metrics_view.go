package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// viewCollector has the metrics of views. Only views that exist become labels.
type viewCollector struct {
	gate             *gate
	queries          *prometheus.CounterVec
	building, failed *prometheus.Desc
}

var _ prometheus.Collector = (*viewCollector)(nil)

// newViewCollector returns a collector to which the gate reports queries.
func newViewCollector(g *gate) *viewCollector {
	labels := []string{"view"}
	c := &viewCollector{
		gate:     g,
		queries:  prometheus.NewCounterVec(prometheus.CounterOpts{Name: "holdfast_view_queries_total", Help: "Pages and counts of a view that were answered."}, []string{"view"}),
		building: prometheus.NewDesc("holdfast_view_builds", "Builds of a view that run: one for each index and partition that has not finished.", labels, nil),
		failed:   prometheus.NewDesc("holdfast_view_failures", "Entities, entries and runs that have no rows in a view, because its index has failed.", labels, nil),
	}
	g.found = c.count
	return c
}

// count counts the payload of a query that was answered, unless it is for failures or a feed.
func (c *viewCollector) count(query []byte) {
	if q, err := view.DecodeQuery(query); err == nil && q.Feed == "" && q.From >= view.All.From {
		c.queries.WithLabelValues(q.View).Inc()
	}
}

// Describe implements prometheus.Collector.
func (c *viewCollector) Describe(to chan<- *prometheus.Desc) {
	c.queries.Describe(to)
	to <- c.building
	to <- c.failed
}

// Collect implements prometheus.Collector. It leaves out the gauges if a partition does not answer in time.
func (c *viewCollector) Collect(to chan<- prometheus.Metric) {
	c.queries.Collect(to)
	if phase(c.gate.phase.Load()) != phaseOpen || c.gate.description.Index == nil {
		return
	}

	ctx, cancel := context.WithTimeout(c.gate.waiting, collectTime)
	defer cancel()
	all, err := views.New(c.gate.door.Do).Describe(ctx) // past the gate, which would count it
	if err != nil {
		return
	}

	for _, v := range all {
		running := 0
		for _, b := range v.Builds {
			running += b.Running
		}
		to <- prometheus.MustNewConstMetric(c.building, prometheus.GaugeValue, float64(running), v.Name)
		to <- prometheus.MustNewConstMetric(c.failed, prometheus.GaugeValue, float64(v.Failed), v.Name)
	}
}
