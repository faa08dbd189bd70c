package ingress

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds retired kinds: the data has them, and the program does not. Each log group has recorded the
// form and the affinity of the kinds of all programs that have owned it.

// needsCode reports whether only the code of its kind can process a request.
func needsCode(r *msg.Request) bool {
	switch r.Operation {
	case msg.OperationRestart, msg.OperationAccept, msg.OperationSetEdition, msg.OperationTryEdition, msg.OperationResolve, msg.OperationRaise:
		return true
	}
	return r.Operation.RunsHandler()
}

// retiredKind returns a retired kind that a search has found, or nil. It has no handlers.
func (i *Ingress) retiredKind(name string) *served {
	found, _ := i.retired.Load(name)
	kind, _ := found.(*served)
	return kind
}

// needsSearch reports whether the target of a request may be of a retired kind that is not found yet.
// Requests for handlers cause no search: they may be frequent, and fail anyway.
func (i *Ingress) needsSearch(r *msg.Request) bool {
	if r.Operation.RunsHandler() || i.kinds.Get(r.Target.Kind) != nil || i.hasUnknownPlace(r) {
		return false
	}
	switch r.Operation.Scope() {
	case msg.ScopeEntity, msg.ScopeWorkflow, msg.ScopeInstance, msg.ScopeKind, msg.ScopeStarts:
		return msg.ValidName(r.Target.Kind) == nil && i.retiredKind(r.Target.Kind) == nil && i.checkReady() == nil &&
			!invariant.Mutated(invariant.EndOnlyWithCode)
	}
	return false
}

// search asks all partitions for the rule of a kind. Its waiter gets one reply: as soon as a partition has the rule,
// or when all have replied. The reply has an error if the kind is not found and a partition has failed.
type search struct {
	i       *Ingress
	name    string
	waiter  msg.Waiter
	missing atomic.Int32 // number of replies
	failure atomic.Pointer[msg.Error]
	ended   atomic.Bool
}

var _ msg.Waiter = (*search)(nil)

func (i *Ingress) beginSearch(name string, w msg.Waiter) []sent {
	s := &search{i: i, name: name, waiter: w}
	all := make([]sent, i.config.Partitions)
	s.missing.Store(int32(len(all)))
	for p := range msg.Partition(len(all)) {
		cheapest := &msg.Survey{Partition: p, Subject: msg.SubjectParked, Kind: name, Limit: 1} // it reads no row
		all[p] = i.sendTo(p, &msg.Request{Operation: msg.OperationSurvey, Survey: cheapest}, s)
	}
	return all
}

// Answer implements msg.Waiter.
func (s *search) Answer(r msg.Reply) {
	s.failure.CompareAndSwap(nil, r.Err)
	for n := 0; r.Findings != nil && n < len(r.Findings.Rules); n++ {
		if rule := r.Findings.Rules[n]; rule.Kind == s.name {
			s.i.retired.Store(s.name, &served{kind: msg.Kind{Name: s.name, Form: rule.Form, Affinity: rule.Affinity}})
			s.end(nil)
		}
	}
	if s.missing.Add(-1) == 0 {
		s.end(s.failure.Load())
	}
}

func (s *search) end(err *msg.Error) {
	if !s.ended.Swap(true) {
		s.waiter.Answer(msg.Reply{Err: err})
	}
}

// awaitSearch searches a kind, and waits for the result.
func (i *Ingress) awaitSearch(ctx context.Context, name string) *msg.Error {
	w := i.waiters.Get().(*waiter)
	all := i.beginSearch(name, w)
	return i.wait(ctx, w, msg.InvocationID{}, func() { i.abandonAll(all) }).Err
}

// postponed is a request of Send that waits for a search.
type postponed struct {
	i       *Ingress
	request *msg.Request
	waiter  msg.Waiter

	mu        sync.Mutex
	abandoned bool
	leave     func() // abandons the request; nil until it is sent
}

var _ msg.Waiter = (*postponed)(nil)

// sendAfterSearch is Send for a request that needs a search.
func (i *Ingress) sendAfterSearch(r *msg.Request, w msg.Waiter) (abandon func()) {
	p := &postponed{i: i, request: r, waiter: w}
	i.beginSearch(r.Target.Kind, p)
	return func() { p.note(nil, true) }
}

// Answer implements msg.Waiter: it gets the result of the search.
func (p *postponed) Answer(r msg.Reply) {
	if r.Err == nil {
		r.Err = p.i.admit(p.request)
	}
	p.note(p.i.sendAdmitted(p.request, p.waiter, r.Err), false)
}

// note notes that the request is sent, or that its caller has left. After both, it abandons the request.
func (p *postponed) note(leave func(), abandoned bool) {
	p.mu.Lock()
	if leave == nil {
		leave = p.leave
	}
	abandoned = abandoned || p.abandoned
	p.leave, p.abandoned = leave, abandoned
	p.mu.Unlock()
	if abandoned && leave != nil {
		leave()
	}
}
