package sidecar

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// attempt is an attempt of an invocation that the application makes.
type attempt struct {
	remote.Assignment
	s      *Sidecar
	actor  *actor // nil: of a service
	first  bool   // no other attempt of the actor was in progress when this one came
	before int    // attempts that had entered the actor when this one came
	late   bool   // it came after Sidecar.Dismiss
	holds  bool   // it has entered the hold of its actor, whose lock guards this field

	named atomic.Bool // a request has named it, so the application has got one of its callbacks

	mu     sync.Mutex
	sends  []remote.Outgoing          // not sent yet
	bytes  int                        // of sends
	counts map[msg.Fingerprint]uint32 // of equal sends
	broken string                     // why something that was acknowledged did not reach the server; empty: nothing is missing
	ended  bool
}

// newAttempt registers an attempt.
func (s *Sidecar) newAttempt(a *remote.Assignment) *attempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := &attempt{Assignment: *a, s: s, late: s.dismissed, counts: map[msg.Fingerprint]uint32{}}
	s.attempts[a.Invocation.Request] = at
	if !a.Invocation.Target.IsService() {
		key := a.Invocation.Target.Key()
		if s.actors[key] == nil {
			s.actors[key] = &actor{target: a.Invocation.Target, token: a.Token}
		}
		at.actor = s.actors[key]
		at.actor.running++
		at.first, at.before = at.actor.running == 1, at.actor.entered
	}
	return at
}

// sessionText returns the session parameter, which the application repeats in requests
// of the attempt.
func (a *attempt) sessionText() string {
	return url.QueryEscape(a.Invocation.Flow + ":" + a.Invocation.Request)
}

// run makes the attempt and delivers its completion.
func (a *attempt) run() {
	place := a.awaitPlace()
	defer place.Leave()
	if a.late && !a.s.lingers.Load() {
		return // the server assigns it again when the session has ended
	}
	defer a.s.wake(context.Background())()
	if a.Invocation.IsAwaited() {
		defer a.s.window.NoteCall(time.Now())
	}
	c := a.admit()
	switch {
	case c != nil:
	case a.Invocation.Target.IsService():
		c = a.runService()
	case a.Invocation.Kind == remote.InvocationDelete:
		c = a.runDelete()
	default:
		c = a.runMethod()
	}
	if c == nil {
		return // the application has ended, and the session ends with it
	}
	if a.actor != nil {
		a.s.leaveHold(a, c)
	} else {
		a.end(c)
	}
	a.s.complete(a, c)
	if a.actor != nil && c.Unsent && (!a.s.client.Dismissed() || a.s.lingers.Load()) {
		a.s.collectActor(a.actor, false) // the next attempt may go to another process
	}
}

// admit returns nil when the attempt may begin, or else its completion. A running method may wait for a late attempt of its actor.
func (a *attempt) admit() *remote.Completion {
	if a.late && (a.actor == nil || a.actor.methods.Load() == 0) {
		return &remote.Completion{Lost: "its process is stopping", Unsent: true}
	}
	return a.s.awaitFit()
}

// end adds the unsent messages to the completion. The attempt sends nothing after that. It is
// lost if an earlier message did not reach the server.
func (a *attempt) end(c *remote.Completion) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = true
	if a.broken != "" && c.Lost == "" {
		*c = remote.Completion{Lost: a.broken}
	}
	if c.Lost == "" {
		c.Sends = a.takeSends()
	}
}

// Unsent implements hold.Attempt.
func (a *attempt) Unsent() (changes []remote.Change) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for n := range a.sends {
		changes = append(changes, a.sends[n].Changes...)
	}
	return changes
}

// SendChange implements hold.Attempt.
func (a *attempt) SendChange(c remote.Change) {
	a.sendLater(remote.Outgoing{Changes: []remote.Change{c}})
}

// takeSends returns and clears the unsent messages. It is called with mu held.
func (a *attempt) takeSends() []remote.Outgoing {
	sends := a.sends
	a.sends, a.bytes = nil, 0
	if len(sends) > 0 {
		a.s.mu.Lock()
		for n := range sends {
			if sends[n].Invocation.Kind == remote.InvocationPromise {
				delete(a.s.promised, sends[n].Invocation.Request)
			}
		}
		a.s.mu.Unlock()
	}
	return sends
}

// identify sets the call and the names of something that the attempt sends. They
// follow from the request and the content, so that another attempt sets the same. It
// is called with mu held.
func (a *attempt) identify(o *remote.Outgoing) {
	i := &o.Invocation
	parts := []string{fmt.Sprint(i.Kind), i.Target.Type, i.Target.ID, i.Method, i.Path, i.ContentType, o.Topic, string(i.Body)}
	for n := range o.Changes {
		c := &o.Changes[n]
		parts = append(parts, fmt.Sprint(c.Kind), c.Field, c.Key, string(c.Value))
	}
	o.Call.Hash = msg.FingerprintOf(parts...)
	a.counts[o.Call.Hash]++
	o.Call.Occurrence = a.counts[o.Call.Hash]
	name := msg.FingerprintOf(a.Invocation.Request, fmt.Sprint(a.Invocation.Sequence), o.Call.Key())
	i.Request = fmt.Sprintf("req-%x", name[:])
	i.Parent = a.Invocation.Request
	if i.Kind == remote.InvocationCall {
		i.Flow = a.Invocation.Flow
	} else {
		i.Flow = fmt.Sprintf("flow-%x", name[:])
	}
}

// unsentBytesMax bounds the sends that an attempt keeps, unless there is only one. All
// that is sent at once is in one record, which has at most 8 MiB: sends that were
// acknowledged must not make a completion or a call too large.
const unsentBytesMax = 1 << 20

// makeRoom sends the unsent messages if they would exceed unsentBytesMax with a number of
// bytes more.
func (a *attempt) makeRoom(bytes int) {
	a.mu.Lock()
	full := a.bytes > 0 && a.bytes+bytes > unsentBytesMax
	a.mu.Unlock()
	if full {
		a.flush()
	}
}

// flush sends the unsent messages. If that fails, the attempt is lost at its end.
func (a *attempt) flush() {
	r, err := a.sendAll(context.Background(), nil)
	if err == nil && r.Failure != "" {
		err = errors.New(r.Failure)
	}
	if err != nil {
		a.mu.Lock()
		a.broken = "its messages did not reach the server: " + err.Error()
		a.mu.Unlock()
	}
}

// sendLater keeps a send until the attempt waits for something, has ended, or keeps too
// much. It returns false if the attempt has ended.
func (a *attempt) sendLater(o remote.Outgoing) (name string, ok bool) {
	size := o.Size()
	a.makeRoom(size)
	if name, ok = a.addSend(o, size); ok {
		a.makeRoom(0)
	}
	return name, ok
}

func (a *attempt) addSend(o remote.Outgoing, size int) (name string, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		return "", false
	}
	a.identify(&o)
	a.sends, a.bytes = append(a.sends, o), a.bytes+size
	if o.Invocation.Kind == remote.InvocationPromise {
		a.s.mu.Lock()
		a.s.promised[o.Invocation.Request] = a
		a.s.mu.Unlock()
	}
	return o.Invocation.Request, true
}

// call sends the unsent messages and a call, and waits for the result of the call. With nil,
// it sends only the unsent messages.
func (a *attempt) call(ctx context.Context, o *remote.Outgoing) (*remote.Result, error) {
	if o != nil {
		a.makeRoom(o.Size())
	}
	return a.sendAll(ctx, o)
}

// sendAll is call without the check for room.
func (a *attempt) sendAll(ctx context.Context, o *remote.Outgoing) (*remote.Result, error) {
	a.mu.Lock()
	if a.ended {
		a.mu.Unlock()
		r := remote.Failed(409, "request %s has ended", a.Invocation.Request)
		return &r, nil
	}
	sends := a.takeSends()
	if o != nil {
		a.identify(o)
		sends = append(sends, *o)
	}
	if len(sends) == 0 {
		a.mu.Unlock()
		return &remote.Result{Status: 202}, nil
	}
	p, err := a.s.client.StartRequest(&remote.Request{Kind: remote.RequestOperate, Token: a.Token, Attempt: a.Attempt, Sends: sends})
	a.mu.Unlock() // later sends begin after this one
	if err != nil {
		return nil, err
	}
	answer, err := p.Wait(ctx)
	if err != nil {
		return nil, err
	}
	return &answer.Result, nil
}

// headers returns headers with which the outside can recognise a repeated request. The
// request is the same in all attempts; a tail call has another sequence. It adds the trace of the attempt.
func (a *attempt) headers() []msg.Header {
	i := &a.Invocation
	headers := []msg.Header{
		{Name: "X-Holdfast-Request", Value: fmt.Sprintf("%s/%d", i.Request, i.Sequence)},
		{Name: "X-Holdfast-Attempt", Value: fmt.Sprint(a.Attempt)},
	}
	isTrace := func(h msg.Header) bool {
		return strings.EqualFold(h.Name, tracecontext.HeaderParent) || strings.EqualFold(h.Name, tracecontext.HeaderState)
	}
	parent, state := tracecontext.Split(a.Traceparent)
	if parent == "" || slices.ContainsFunc(i.Headers, isTrace) { // a service gets the headers of its caller
		return headers
	}
	headers = append(headers, msg.Header{Name: tracecontext.HeaderParent, Value: parent})
	if state != "" {
		headers = append(headers, msg.Header{Name: tracecontext.HeaderState, Value: state})
	}
	return headers
}

// runService calls the application's service.
func (a *attempt) runService() *remote.Completion {
	i := &a.Invocation
	began := time.Now()
	c := a.callBack(callback{method: i.Method, path: i.Path, headers: append(a.headers(), i.Headers...), contentType: i.ContentType, body: i.Body, all: true})
	a.s.metrics.observe(i.Target.Type+":"+strings.SplitN(i.Path, "?", 2)[0], time.Since(began))
	return c
}

// runDelete deactivates the actor, which is being deleted.
func (a *attempt) runDelete() *remote.Completion {
	a.actor.activation.Lock()
	defer a.actor.activation.Unlock()
	if a.s.isActive(a.actor) {
		a.s.deactivate(a.actor)
	}
	return &remote.Completion{Result: remote.Result{Status: 200}}
}

// begins makes the attempt a holder of its actor. It is called just before the
// application gets a request of the attempt.
func (a *attempt) begins() { a.s.enterHold(a) }

// runMethod activates the actor and calls the method, again if the application has lost the instance.
func (a *attempt) runMethod() *remote.Completion {
	a.actor.methods.Add(1)
	defer a.actor.methods.Add(-1)
	for range 2 {
		if refused := a.activate(); refused != nil || a.s.exited() {
			return refused
		}
		c := a.callMethod()
		switch {
		case c == nil && (!a.s.config.Detached || a.s.isStale() || a.s.isShutDown()):
			return nil
		case c != nil && !lacksInstance(&c.Result, a.Invocation.Target):
			return a.finishMethod(c)
		}
		a.s.config.Logger.Warn("the application has lost an instance, which is activated again", "target", a.Invocation.Target.String())
		a.s.setActive(a.actor, false)
	}
	return &remote.Completion{Lost: "the application has no instance after an activation"}
}

func (a *attempt) callMethod() *remote.Completion {
	i := &a.Invocation
	began := time.Now()
	c := a.callBack(callback{method: http.MethodPost, path: actorPath(i.Target) + escapePath(i.Path) + "?session=" + a.sessionText(),
		contentType: kar.ContentType, body: i.Body, headers: a.headers(), begins: a.begins, instance: &i.Target,
		obsolete: func() bool { return a.s.config.Detached && !a.s.isActive(a.actor) }})
	a.s.metrics.observe(i.Target.Type+":"+i.Path, time.Since(began))
	return c
}

// finishMethod returns the completion for the answer to a method. Before the application's end, a deactivation is a part of it.
func (a *attempt) finishMethod(c *remote.Completion) *remote.Completion {
	if c.Lost != "" {
		a.dropInstance()
		return c
	}
	a.convertTailCall(c)
	if !a.s.draining.Load() && !a.s.spoiled.Load() || a.actor.methods.Load() > 1 || c.Tail != nil && c.Tail.Target == a.actor.target {
		return c
	}
	a.actor.activation.Lock()
	defer a.actor.activation.Unlock()
	if !a.s.deactivate(a.actor) {
		return &remote.Completion{Lost: "the application has ended before the deactivation", Unsent: true}
	}
	return c
}

// dropInstance keeps the next attempt from an instance that a lost one may have changed, unless an outer method runs in it.
func (a *attempt) dropInstance() {
	if a.s.config.TrustClosed && a.actor.methods.Load() == 1 {
		a.s.markStale(a.actor.target)
		a.s.setActive(a.actor, false)
		a.s.discard(a.actor.target)
	}
}

// activate makes the application create its instance of the actor, if it has none or a stale one. It
// returns a completion if the application refuses.
func (a *attempt) activate() *remote.Completion {
	a.actor.activation.Lock()
	defer a.actor.activation.Unlock()
	s, t := a.s, a.Invocation.Target
	for found := false; !s.isActive(a.actor); found = true {
		replaces := s.staleOf(t) != nil
		switch {
		case s.discard(t):
		case found && !s.config.Detached:
			s.leftovers.Delete(t) // its actor was deleted, and its deactivation failed; nothing would restart this process
		default:
			s.endSpoiled()
			return &remote.Completion{Lost: errSpoiled.Error(), Unsent: true}
		}
		began := time.Now()
		c := a.callActivation()
		s.metrics.observe(t.Type+":activate", time.Since(began))
		switch {
		case c != nil && keepsInstance(&c.Result):
			s.markStale(t)
			s.discard(t)
			return c
		case c == nil || c.Lost != "" || c.Result.Status >= 400 || c.Result.Failure != "":
			return c
		case !replaces && s.mayBeStale(&c.Result):
			s.markStale(t)
		default:
			s.setActive(a.actor, true)
		}
	}
	return nil
}

// tailCall is the result of a method that ends with a tail call.
type tailCall struct {
	TailCall bool `json:"tailCall"`
	Value    *struct {
		ActorType   string `json:"actorType"`
		ActorID     string `json:"actorId"`
		ServiceName string `json:"serviceName"`
		Path        string `json:"path"`
		Payload     string `json:"payload"`
		Method      string `json:"method"`
		ReleaseLock string `json:"releaseLock"`
	} `json:"value"`
}

// convertTailCall turns the result of a completion into a tail call, if it is a valid
// one.
func (a *attempt) convertTailCall(c *remote.Completion) {
	var t tailCall
	r := &c.Result
	if r.Status != 200 || !strings.HasPrefix(r.ContentType, kar.ContentType) || json.Unmarshal(r.Body, &t) != nil || !t.TailCall || t.Value == nil {
		return
	}
	v, from := t.Value, &a.Invocation
	to := &remote.Invocation{Path: v.Path, Body: []byte(v.Payload), BusyTimeout: from.BusyTimeout, StartWithin: from.StartWithin, StartBy: from.StartBy}
	switch {
	case v.ServiceName != "":
		to.Target = remote.Target{App: from.Target.App, Type: v.ServiceName}
		to.Method, to.ContentType = v.Method, "application/json"
		if to.Method == "" {
			to.Method = http.MethodPost
		}
	case v.ActorType != "" && v.ActorID != "":
		to.Target = remote.Target{App: from.Target.App, Type: v.ActorType, ID: v.ActorID}
		to.ContentType = kar.ContentType
	default:
		return
	}
	if !strings.HasPrefix(to.Path, "/") {
		to.Path = "/" + to.Path
	}
	c.Tail, c.Release, c.Result = to, v.ReleaseLock == "true", remote.Result{}
}

// invoke makes an invocation that belongs to no attempt here.
func (s *Sidecar) invoke(r *request, i *remote.Invocation) (*remote.Result, error) {
	answer, err := s.client.DoRequest(r.Context(), &remote.Request{Kind: remote.RequestInvoke, Invocation: i, Traceparent: r.trace()})
	if err != nil {
		return nil, err
	}
	return &answer.Result, nil
}
