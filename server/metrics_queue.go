package server

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// queueCollector asks the queues of the code and of services, which bound the labels. Every node of
// a cluster reports the same values.
type queueCollector struct {
	gate                             *gate
	running, waiting, oldest, paused *prometheus.Desc
}

var _ prometheus.Collector = (*queueCollector)(nil)

func newQueueCollector(g *gate) *queueCollector {
	describe := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"queue"}, nil)
	}
	return &queueCollector{
		gate:    g,
		running: describe("holdfast_queue_running", "Permits that attempts or runs hold."),
		waiting: describe("holdfast_queue_waiting", "Tickets that wait for a permit."),
		oldest:  describe("holdfast_queue_oldest_seconds", "Age of the oldest waiting ticket, or 0."),
		paused:  describe("holdfast_queue_paused", "1 while the queue is paused, otherwise 0."),
	}
}

// Describe implements prometheus.Collector.
func (c *queueCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.running, c.waiting, c.oldest, c.paused} {
		to <- d
	}
}

// Collect implements prometheus.Collector. It leaves out a queue that does not answer in time.
func (c *queueCollector) Collect(to chan<- prometheus.Metric) {
	if phase(c.gate.phase.Load()) != phaseOpen {
		return
	}
	ctx, cancel := context.WithTimeout(c.gate.waiting, collectTime)
	defer cancel()

	var all sync.WaitGroup
	names, _ := queue.Names(ctx, c.gate.door, c.gate.description) // the others are left out, like a silent queue
	for _, name := range names {
		all.Go(func() {
			var a answer.Queue
			if queue.Read(ctx, c.gate.door, name, queue.HandlerStatus, &queue.Request{}, &a) != nil { // past the gate, which would count it
				return
			}

			values := map[*prometheus.Desc]float64{c.running: float64(a.Running), c.waiting: float64(a.Waiting), c.oldest: 0, c.paused: 0}
			if a.Waiting > 0 {
				values[c.oldest] = max(c.gate.clock.Now().Sub(a.Oldest).Seconds(), 0)
			}
			if a.Paused {
				values[c.paused] = 1
			}
			for d, value := range values {
				to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, name)
			}
		})
	}
	all.Wait()
}
