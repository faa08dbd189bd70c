package server

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// activationPause is the time between two attempts of Held and Activate, as while replicas elect a leader.
const activationPause = 100 * time.Millisecond

// Held reports whether the data is restored, and waits for [Server.Activate]. Such a server answers reads, and
// refuses changes with holdfast.ErrUnavailable. A program should not begin work of its own then.
//
// Held waits until the server has recovered, or ctx ends.
func (s *Server) Held(ctx context.Context) (bool, error) {
	return untilAnswered(ctx, s, s.restore.isHeld)
}

// Activate ends the hold of restored data at all replicas or nodes, as the command "holdfast activate" does, and
// reports whether there was one. Timers, runs and activities go on, so the original server must be stopped.
// Call it on a person's decision: a program that calls it at each start has no hold.
//
// Activate waits until the server takes changes, or ctx ends. The activation may go on after an error, and can be repeated.
func (s *Server) Activate(ctx context.Context) (activated bool, err error) {
	done, err := untilAnswered(ctx, s, s.restore.Activate)
	return done.Activated, err
}

// untilAnswered repeats a question until it succeeds, ctx ends, or the server stops.
func untilAnswered[T any](ctx context.Context, s *Server, ask func(context.Context) (T, *msg.Error)) (T, error) {
	for {
		result, err := ask(ctx)
		switch {
		case err == nil:
			return result, nil
		case !err.Retryable() || phase(s.gate.phase.Load()) >= phaseClosing:
			return result, err
		case !retry.Sleep(ctx, activationPause):
			return result, fmt.Errorf("%w; last attempt: %w", ctx.Err(), err)
		}
	}
}

// restoreHold is the hold of a server's restored data (docs/design/cluster-database.md#restored-data-is-held). The log groups have
// its state.
type restoreHold struct {
	server *Server
	active atomic.Bool // a single server or the leader of the replicas has said so, which is final
	shown  atomic.Bool // the last value of the gauge
}

var _ httpapi.Restore = (*restoreHold)(nil)

func (h *restoreHold) isHeld(ctx context.Context) (bool, *msg.Error) {
	s := h.server
	if h.active.Load() {
		return false, nil
	}
	if at := phase(s.gate.phase.Load()); at != phaseOpen {
		return false, refusals[at]
	}
	if b, ok := s.backend.(*clusterBackend); ok {
		return b.joined.Load().IsHeld(), nil
	}
	if !s.config.connections.markHolds {
		return false, nil
	}

	reply := s.gate.Do(ctx, &msg.Request{Operation: msg.OperationHeld, Survey: new(msg.Survey)})
	if reply.Err == nil && !reply.Found {
		h.active.Store(true)
	}
	return reply.Found, reply.Err
}

// refuseChange returns nil if the data is active. It guards the changes that no partition sees.
func (h *restoreHold) refuseChange(ctx context.Context) *msg.Error {
	if !h.server.markHolds()() {
		return nil
	}
	held, err := h.isHeld(ctx)
	if held {
		return msg.ErrNotActivated
	}
	return err
}

// Held implements httpapi.Restore.
func (h *restoreHold) Held(ctx context.Context) (*answer.Held, *msg.Error) {
	held, err := h.isHeld(ctx)
	if !held {
		return nil, err
	}
	return &answer.Held{RestoredAt: h.server.config.connections.Restored.Std().UTC()}, nil
}

// Activate implements httpapi.Restore.
func (h *restoreHold) Activate(ctx context.Context) (done answer.Activation, _ *msg.Error) {
	s := h.server
	if at := phase(s.gate.phase.Load()); at != phaseOpen {
		return done, refusals[at]
	}

	groups := 1
	if b, ok := s.backend.(*clusterBackend); ok {
		groups = b.latest.Load().Identity().Groups
		done.Activated = b.joined.Load().IsHeld()
		if err := b.releaseMark(ctx); err != nil {
			return done, msg.Errorf(msg.CodeUnavailable, "%s", msg.Private(err.Error()))
		}
	}

	for group := range groups {
		reply := s.gate.Do(ctx, &msg.Request{Operation: msg.OperationActivate, Survey: &msg.Survey{Partition: msg.Partition(group)}, Wait: true})
		if reply.Err != nil {
			return done, reply.Err
		}
		done.Activated = done.Activated || reply.Found
		if at := reply.RestoredAt(); at != 0 && at.Std().After(done.RestoredAt) {
			done.RestoredAt = at.Std().UTC()
		}
	}
	return done, nil
}

// awaitActive reports whether the data has become active before ctx has ended.
func (h *restoreHold) awaitActive(ctx context.Context) bool {
	for {
		if held, err := h.isHeld(ctx); !held && err == nil {
			return true
		}
		if !retry.Sleep(ctx, restoredPause) {
			return false
		}
	}
}

// gauge returns the metric of the hold. It keeps its value while replicas have no leader.
func (h *restoreHold) gauge() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_held",
		Help: "1 while restored data waits for holdfast activate, otherwise 0.",
	}, func() float64 {
		ctx, cancel := context.WithTimeout(context.Background(), collectTime)
		defer cancel()
		if held, err := h.isHeld(ctx); err == nil {
			h.shown.Store(held)
		}

		if h.shown.Load() {
			return 1
		}
		return 0
	})
}
