// Package frontend connects proxies for Cloudstate, whose sessions a pool of package
// internal/frontend/remote/pool holds, with the entities of package internal/frontend/cloudstate.
//
// Invariants:
//
//  1. A request of a proxy becomes one request of one entity of a hidden kind, lists
//     proxies or keys, or reports demand. A subscription to a broker's topic becomes two, which may be repeated, and so do descriptors.
//  2. A node names an export in the commits of a log before it lists the entities of that log.
//
// Package cloudstate decides what a request does; package pool decides which proxy attempts a
// queued command.
package frontend

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// Frontend serves proxies. It is safe for concurrent use.
type Frontend struct {
	*pool.Pool
	brokers *brokers
}

var _ pool.Model = Frontend{}

// New returns a Frontend. The arguments are those of pool.Config.
func New(version string, lease time.Duration, attemptsMax uint32) Frontend {
	f := &Frontend{brokers: new(brokers)}
	f.Pool = pool.New(pool.Config{Model: f, Version: version, Lease: lease, AttemptsMax: attemptsMax, Overlaps: true,
		DemandOf: func(t remote.Target) demand.Key { return demand.Key{Of: demand.OfCloudstate, Name: t.App} }})
	return *f
}

// Path returns the path at which proxies connect.
func (Frontend) Path() string { return cloudstate.SessionPath }

// Program returns the program of the entities.
func (f Frontend) Program() program.Program {
	return cloudstate.Program{Performer: f.Pool, Bridge: f.brokers.bridge, Types: new(cloudstate.Types)}
}

// WaitSettled implements pool.Model. An attempt sends nothing before its commit.
func (Frontend) WaitSettled(msg.Ref, string) *msg.Request { return nil }

// HandleRequest implements pool.Model.
func (f Frontend) HandleRequest(s *pool.Session, r *remote.Request) {
	switch r.Kind {
	case remote.RequestSidecars:
		go func() { s.Answer(r, f.proxies(s.App(), r.Name)) }()
	case remote.RequestInstances:
		go func() { s.Answer(r, f.keysAfter(r.Name)) }()
	default:
		if !s.TakeReport(r) {
			f.call(s, r)
		}
	}
}

// proxies answers with the proxies that have a service.
func (f Frontend) proxies(app, service string) *remote.Answer {
	var names []string
	for name, hello := range f.Processes(app) {
		if slices.Contains(hello.Services, service) {
			names = append(names, name)
		}
	}
	return answerWith(names)
}

// Bounds of one request for keys.
const (
	pageKeys    = 1000
	pageTimeout = time.Minute
)

// keysAfter answers with the next keys of event-sourced entities.
func (f Frontend) keysAfter(key string) *remote.Answer {
	ctx, cancel := context.WithTimeout(context.Background(), pageTimeout)
	defer cancel()
	reply := f.DoRequest(ctx, &msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: cloudstate.KindEventSourced}, After: key, Limit: pageKeys})
	if reply.Err != nil {
		return &remote.Answer{Result: remote.Failed(503, "list entities: %v", reply.Err)}
	}
	return answerWith(reply.Keys)
}

func answerWith(names []string) *remote.Answer {
	return &remote.Answer{Result: remote.Result{Body: codec.Append(nil, &cloudstate.Names{Names: names})}}
}

func (f Frontend) call(s *pool.Session, r *remote.Request) {
	if kind := (msg.Kind{Name: r.Target.Type}); r.Kind != remote.RequestCall || !kind.Hidden() {
		s.Answer(r, &remote.Answer{Result: remote.Failed(400, "a proxy cannot make request %d of kind %q", r.Kind, kind.Name)})
		return
	}
	if f.brokers.bridge.Broker != "" && r.Target.Type == topic.Kind && r.Name == topic.HandlerSubscribe {
		go func() { s.Answer(r, f.subscribe(r)) }()
		return
	}
	if r.Name == cloudstate.HandlerDescribe {
		go func() { s.Answer(r, f.describe(r)) }()
		return
	}
	q := &msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: r.Target.Type, Key: r.Target.ID}, Handler: r.Name,
		Payload: msg.Payload{ContentType: codec.ContentType, Body: r.Body}}
	if i := r.Invocation; i != nil {
		q.Identity.IdempotencyKey, q.Headers = i.Request, msg.WithoutForgedMarks(i.Headers)
	}
	if r.Name == cloudstate.HandlerCommit {
		q.Headers = append(q.Headers, f.brokers.exports.headers(q.Target)...)
	}
	s.Forward(r, q, q.Identity.IsZero() && !cloudstate.IsRead(r.Name))
}
