package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/frontend/services"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// invocationMetrics counts ended invocations. The registered handlers and those in Go code bound its labels.
type invocationMetrics struct{ ended, seconds *prometheus.CounterVec }

func newInvocationMetrics(r *prometheus.Registry) invocationMetrics {
	counter := func(name, help string) *prometheus.CounterVec {
		counters := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"service", "handler", "outcome"})
		r.MustRegister(counters)
		return counters
	}
	return invocationMetrics{
		counter("holdfast_invocations_total", "Turns that have ended an invocation of a service, by outcome: succeeded, failed or cancelled. A termination has no turn."),
		counter("holdfast_invocation_seconds_total", "Time from the start of invocations to the turn that has ended them, with all waits."),
	}
}

// countedInvocations is the program of services with its metrics.
type countedInvocations struct {
	program.Program
	metrics *invocationMetrics
}

// Turn implements program.Program.
func (p countedInvocations) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := p.Program.Turn(ctx, t)
	if !o.Ended {
		return o
	}
	outcome := "failed"
	if o.Err == nil {
		outcome = "succeeded"
	} else if o.Err.Code == msg.CodeCancelled {
		outcome = "cancelled"
	}
	service, handler := services.HandlerOf(t, o)
	p.metrics.ended.WithLabelValues(service, handler, outcome).Inc()
	p.metrics.seconds.WithLabelValues(service, handler, outcome).Add(max(t.Now.Std().Sub(t.Workflow.StartedAt.Std()).Seconds(), 0))
	return o
}
