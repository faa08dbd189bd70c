package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/pace"
)

// schedulerUnless returns the scheduler by which work is held back, or nil if that is turned off.
func schedulerUnless(off bool) pace.Scheduler {
	if off {
		return nil
	}
	return pace.Runtime{}
}

// kindRow is a metric with a value for each kind.
type kindRow struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(pace.Stats) float64
}

func (c *nodeCollector) addOverload() {
	byKind := func(name, help string, kind prometheus.ValueType, value func(pace.Stats) float64) {
		c.kinds = append(c.kinds, kindRow{prometheus.NewDesc(name, help, []string{"kind"}, nil), kind, value})
	}
	byKind("holdfast_overload_held_calls", "Calls that wait for busy processors, before anything of them is stored.",
		prometheus.GaugeValue, func(s pace.Stats) float64 { return float64(s.Calls) })
	byKind("holdfast_overload_held_runs", "Runs in memory that have started or woken, and wait for busy processors.",
		prometheus.GaugeValue, func(s pace.Stats) float64 { return float64(s.Runs) })
	byKind("holdfast_overload_shed_calls_total", "Held calls that would have missed their deadlines. All but repeats of accepted calls were refused.",
		prometheus.CounterValue, func(s pace.Stats) float64 { return float64(s.Shed) })
	c.byActivity("holdfast_overload_held_attempts", "Attempts of activities that wait for the processors.", prometheus.GaugeValue, nil,
		func(a *activity.ActivityStats, send func(float64, ...string)) { send(float64(a.Paced)) })
}

func (c *nodeCollector) collectKinds(all []pace.Stats, to chan<- prometheus.Metric) {
	for _, s := range all {
		for _, row := range c.kinds {
			to <- prometheus.MustNewConstMetric(row.desc, row.kind, row.value(s), s.Kind)
		}
	}
}

// describeOverload returns the work that a node holds back.
func describeOverload(s *node.Stats) (list []answer.Overload) {
	for _, k := range s.Gate {
		if k.Calls+k.Runs > 0 {
			list = append(list, answer.Overload{Kind: k.Kind, Calls: k.Calls, Runs: k.Runs, Shedding: k.Shedding})
		}
	}
	for _, a := range s.Activities.Activities {
		if a.Paced > 0 {
			list = append(list, answer.Overload{Activity: a.Name, Attempts: a.Paced})
		}
	}
	return list
}
