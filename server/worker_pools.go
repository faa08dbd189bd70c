package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
)

// This file is the server's side of workers. The workers' side is in worker.go.

// WorkerLeaseDefault is the default of Config.WorkerLease.
const WorkerLeaseDefault = pools.LeaseDefault

// A lease is several times a pause of the network or the scheduler. An hour is more than any restart takes.
const (
	workerLeaseMin = time.Second
	workerLeaseMax = time.Hour
)

func (c Config) validatePools() (err error) {
	if l := c.WorkerLease; l != 0 && (l < workerLeaseMin || l > workerLeaseMax) {
		err = fmt.Errorf("Config.WorkerLease (--worker-lease) is %v: it must be from %v to %v", l, workerLeaseMin, workerLeaseMax)
	}
	for _, name := range c.Pools {
		if msg.IsPlace(name) {
			err = errors.Join(err, fmt.Errorf("Config.Pools (--pool) is %.160q: a server runs a whole pool, with all its places; leave out the place", name))
			continue
		}
		err = errors.Join(err, checkPool(c.App, "Config.Pools", name))
	}
	return err
}

// checkPool returns an error if a valid application, or nil, has no such pool.
func checkPool(app *holdfast.App, field, name string) error {
	var names []string
	if app != nil {
		if valid := app.Validate() == nil; !valid {
			return nil // the caller reports that
		}
		names = live.Names(new(app.Program().Describe()))
	}
	switch {
	case slices.Contains(names, name):
		return nil
	case len(names) == 0:
		return fmt.Errorf("%s (--pool) is %.64q: the application has no pools; give an activity the option holdfast.Pool", field, name)
	}
	return fmt.Errorf("%s (--pool) is %.64q: the application has the pools %s%s", field, name, strings.Join(names, ", "), spelling.Suggest(name, names))
}

// newHub returns the hub of a new node, or nil without pools.
func (s *Server) newHub(logger *slog.Logger) *live.Hub {
	h := live.NewHub(live.HubConfig{
		Description: s.program.Describe(), InServer: s.config.Pools, Lease: cmp.Or(s.config.WorkerLease, WorkerLeaseDefault),
		LossesMax: engine.Limits{}.WithDefaults().AttemptsMax, Calls: s.callsOf("an activity on a worker"), Version: Version(), Logger: logger,
		Demand: s.meter,
	})
	s.hub.Store(h)
	return h
}

// withWorkers returns a handler that also accepts the sessions of workers.
func (s *Server) withWorkers(others http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != live.Path {
			others.ServeHTTP(w, r)
			return
		}
		switch h, d := s.hub.Load(), s.program.Describe(); {
		case h != nil:
			h.ServeHTTP(w, r)
		case len(live.Names(&d)) == 0: // no refusal for good: in a deployment, workers may come before their server
			http.Error(w, "the application "+d.App+" has no pools in the version of this server", http.StatusNotFound)
		default:
			http.Error(w, "the server is not ready for workers: try again", http.StatusServiceUnavailable)
		}
	})
}

// pools is httpapi.Config.Pools.
func (s *Server) pools(context.Context) (answer.Pools, *msg.Error) {
	if at := phase(s.gate.phase.Load()); at != phaseOpen {
		return answer.Pools{}, refusals[at]
	}
	return answer.Pools{Pools: s.hub.Load().Status()}, nil
}

// askForPools returns the pools of the leader of replicas.
func askForPools(ctx context.Context, leader http.Handler) (status answer.Pools, err *msg.Error) {
	result := live.Get(ctx, leader, httpapi.PoolsPath)
	if result.Status != http.StatusOK || json.Unmarshal(result.Body, &status) != nil {
		return status, msg.Errorf(msg.CodeUnavailable, "the leader of the replicas has not listed its pools: %.200s", strings.TrimSpace(string(result.Body)))
	}
	return status, nil
}

// poolCollector has the metrics of pools.
type poolCollector struct {
	hub *atomic.Pointer[live.Hub]
	now func() time.Time // the server's clock
}

var poolMetrics = []struct {
	desc  *prometheus.Desc
	value func(p *answer.Pool, now time.Time) int
}{
	{poolDesc("holdfast_pool_demand", "Attempts of this node that run in a pool, or wait for a slot and name no place. Scale workers on the sum over all nodes."),
		func(p *answer.Pool, _ time.Time) int { return p.Running + p.WaitingForAny() }},
	{poolDesc("holdfast_pool_waiting_attempts", "Attempts of this node that wait for a slot."), func(p *answer.Pool, _ time.Time) int { return p.Waiting }},
	{poolDesc("holdfast_pool_oldest_seconds", "Time since the oldest attempt of this node that waits for a slot became due, or 0."), func(p *answer.Pool, now time.Time) int {
		if p.Oldest.IsZero() {
			return 0
		}
		return int(max(now.Sub(p.Oldest), 0) / time.Second)
	}},
	{poolDesc("holdfast_pool_slots", "Slots of the workers that take attempts from this node."), func(p *answer.Pool, _ time.Time) int { return p.Slots }},
	{poolDesc("holdfast_pool_workers", "Workers that take attempts from this node."), func(p *answer.Pool, _ time.Time) (count int) {
		for _, w := range p.Workers {
			if w.State == answer.StateServing {
				count++
			}
		}
		return count
	}},
}

func poolDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"pool"}, nil)
}

// Describe implements prometheus.Collector.
func (*poolCollector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range poolMetrics {
		to <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c *poolCollector) Collect(to chan<- prometheus.Metric) {
	if c.hub == nil {
		return
	}
	for _, p := range c.hub.Load().Own() {
		for _, m := range poolMetrics {
			to <- prometheus.MustNewConstMetric(m.desc, prometheus.GaugeValue, float64(m.value(&p, c.now())), p.Name)
		}
	}
}
