package server

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// searchCollector reports the schedules and requests that the overview names, and those to other applications.
// Every node of a cluster reports the same values.
type searchCollector struct {
	gate                *gate
	reader              *survey.Reader
	problem, unreceived *prometheus.Desc
	oldestRemote        *prometheus.Desc
}

var _ prometheus.Collector = (*searchCollector)(nil)

func newSearchCollector(g *gate) *searchCollector {
	return &searchCollector{
		gate:   g,
		reader: survey.New(survey.Config{Door: pastGate{g}, Now: g.clock.Now}),
		problem: prometheus.NewDesc("holdfast_schedule_problem",
			"1 for the first schedule with a problem of each workflow or handler, otherwise absent.", []string{"schedule"}, nil),
		unreceived: prometheus.NewDesc("holdfast_unreceived_requests",
			"Requests that the code of their runs has not received within a minute.", []string{"workflow"}, nil),
		oldestRemote: prometheus.NewDesc("holdfast_remote_oldest_request_seconds",
			"Age of the oldest request that another application has not answered, or 0. The run of an accepted start does not count.", []string{"application"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *searchCollector) Describe(to chan<- *prometheus.Desc) {
	to <- c.problem
	to <- c.unreceived
	to <- c.oldestRemote
}

// Collect implements prometheus.Collector. It ignores errors: other metrics show a partition that is away.
func (c *searchCollector) Collect(to chan<- prometheus.Metric) {
	if phase(c.gate.phase.Load()) != phaseOpen {
		return
	}
	ctx, cancel := context.WithTimeout(c.gate.waiting, collectTime)
	defer cancel()
	held, _, _ := c.reader.HaltedSchedules(ctx)
	for _, s := range held {
		to <- prometheus.MustNewConstMetric(c.problem, prometheus.GaugeValue, 1, s.Name)
	}
	requests, _ := c.reader.UnreceivedRequests(ctx)
	for _, r := range requests {
		to <- prometheus.MustNewConstMetric(c.unreceived, prometheus.GaugeValue, float64(r.Count), r.Workflow)
	}

	oldest, _ := c.reader.OldestRequests(ctx)
	for _, r := range oldest {
		var age time.Duration
		if r.Since > 0 {
			age = max(c.gate.clock.Now().Sub(r.Since.Std()), 0)
		}
		to <- prometheus.MustNewConstMetric(c.oldestRemote, prometheus.GaugeValue, age.Seconds(), r.Application)
	}
}

// pastGate sends requests that the gate does not count.
type pastGate struct{ *gate }

// Do implements translate.Door.
func (g pastGate) Do(ctx context.Context, r *msg.Request) msg.Reply { return g.door.Do(ctx, r) }
