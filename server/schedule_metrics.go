package server

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// scheduleCollector reports the schedules that the overview names. Every node of a cluster reports the same values.
type scheduleCollector struct {
	gate    *gate
	problem *prometheus.Desc
}

var _ prometheus.Collector = (*scheduleCollector)(nil)

func newScheduleCollector(g *gate) *scheduleCollector {
	return &scheduleCollector{gate: g, problem: prometheus.NewDesc("holdfast_schedule_problem",
		"1 for the first schedule with a problem of each workflow or handler, otherwise absent.", []string{"schedule"}, nil)}
}

// Describe implements prometheus.Collector.
func (c *scheduleCollector) Describe(to chan<- *prometheus.Desc) { to <- c.problem }

// Collect implements prometheus.Collector.
func (c *scheduleCollector) Collect(to chan<- prometheus.Metric) {
	if phase(c.gate.phase.Load()) != phaseOpen {
		return
	}
	ctx, cancel := context.WithTimeout(c.gate.waiting, collectTime)
	defer cancel()
	held, _ := survey.New(survey.Config{Door: pastGate{c.gate}, Now: time.Now}).HeldSchedules(ctx) // other metrics show a partition that is away
	for _, s := range held {
		to <- prometheus.MustNewConstMetric(c.problem, prometheus.GaugeValue, 1, s.Name)
	}
}

// pastGate sends requests that the gate does not count.
type pastGate struct{ *gate }

// Do implements translate.Door.
func (g pastGate) Do(ctx context.Context, r *msg.Request) msg.Reply { return g.door.Do(ctx, r) }
