package httpapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// partTime bounds the wait for the parts of an overview: half of the time for which the console waits.
const partTime = 10 * time.Second

// addParts adds the queues, pools, sources and sinks to an overview. It names a part that does not answer,
// which must not hide the troubles that explain it.
func (h *Handler) addParts(ctx context.Context, o *answer.Overview) {
	ctx, cancel := context.WithTimeout(ctx, partTime)
	defer cancel()

	namesCtx, endNames := context.WithTimeout(ctx, partTime/2) // leaves time for the other parts
	names, namesErr := queue.Names(namesCtx, h.door, h.door.Describe())
	endNames()

	queues := make([]answer.Queue, len(names))
	queueErrs := make([]*msg.Error, len(names))
	var connections connect.List
	var connectionsErr *msg.Error
	var asking sync.WaitGroup
	for n, name := range names {
		asking.Go(func() { queues[n], queueErrs[n] = h.queueWithCause(ctx, name, o.AsOf) })
	}
	if h.connections != nil {
		asking.Go(func() {
			connections, connectionsErr = connect.Operator{Door: h.door, Config: h.connections, NoLag: true}.Survey(ctx)
		})
	}
	var schedules []answer.Connection
	var schedulesErr, requestsErr *msg.Error

	// These searches wait for each unavailable log group, so a server without services skips them during an outage.
	if h.door.Describe().Services != nil || len(o.Unavailable) == 0 {
		asking.Go(func() { schedules, o.SchedulesPaused, schedulesErr = h.survey.HaltedSchedules(ctx) })
		asking.Go(func() { requestsErr = h.addRequests(ctx, o) })
	}
	var heldErr *msg.Error
	asking.Go(func() { heldErr = h.addHeld(ctx, o) })
	poolsErr := h.addPools(ctx, o)
	asking.Wait()

	note := func(part string, err *msg.Error) {
		if err != nil {
			o.Unanswered = append(o.Unanswered, answer.UnansweredPart{Part: part, Problem: err.Error()})
		}
	}
	for n, q := range queues {
		note("queue "+names[n], queueErrs[n])
		if q.Waiting > 0 || q.Paused {
			o.Queues = append(o.Queues, q)
		}
	}
	note("hold of restored data", heldErr)
	note("limits of services", namesErr)
	note("pools", poolsErr)
	note("sources and sinks", connectionsErr)
	note("schedules", schedulesErr)
	note("requests", requestsErr)
	o.Connections = append(connections.Troubled(), schedules...)
}

func (h *Handler) queueWithCause(ctx context.Context, name string, now time.Time) (q answer.Queue, _ *msg.Error) {
	if err := queue.Read(ctx, h.door, name, queue.HandlerStatus, &queue.Request{}, &q); err != nil {
		return answer.Queue{}, err
	}
	if q.Waiting > 0 && now.Sub(q.Oldest) > blockedAfter {
		q.Cause = pending.OfQueue(ctx, h.door, &q)
	}
	return q, nil
}

func (h *Handler) addRequests(ctx context.Context, o *answer.Overview) *msg.Error {
	all, err := h.survey.UnreceivedRequests(ctx)
	for _, requests := range all {
		if requests.Count > 0 {
			o.UnreceivedRequests = append(o.UnreceivedRequests, requests)
		}
	}
	return err
}

func (h *Handler) addPools(ctx context.Context, o *answer.Overview) *msg.Error {
	pools, err := h.pools.list(ctx)
	for _, p := range pools {
		if p.WaitingForAny() > 0 && len(p.Unserved) > 0 {
			o.UnservedPools = append(o.UnservedPools, answer.UnservedPool{Name: p.Name, Activities: p.Unserved, Waiting: p.WaitingForAny()})
		}
		for _, place := range unservedPlaces(&p) {
			o.UnservedPools = append(o.UnservedPools, answer.UnservedPool{Name: place.Name, Activities: place.Unserved, Waiting: place.Waiting})
		}
		if p.IsStalled() {
			o.StalledPools = append(o.StalledPools, p)
		}
	}
	return err
}

// unservedPlaces returns the places of a pool whose attempts have waited longest without a worker.
func unservedPlaces(p *answer.Pool) []answer.Place {
	list := slices.DeleteFunc(slices.Clone(p.Places), func(place answer.Place) bool { return len(place.Unserved) == 0 })
	sorting.Slice(list, func(a, b answer.Place) int { return a.Oldest.Compare(b.Oldest) })
	return list[:min(len(list), answer.UnservedPlacesMax)]
}
