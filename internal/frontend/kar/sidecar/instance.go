package sidecar

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file finds the instances that an application has lost, and those that it should not have
// (docs/design/sidecar.md#containers-end-alone). KAR's protocol has no statuses for either, so it reads the texts of the SDKs
// for JavaScript, Python and Java.

// staleInstance is an instance whose actor may have run elsewhere since its activation, or whose activation has thrown an exception.
type staleInstance struct {
	removing sync.Mutex  // held by discard
	muted    atomic.Bool // its deactivation is in progress, and changes nothing
	kept     atomic.Bool // its deactivation has failed
}

func (p *process) markStale(t remote.Target) { p.leftovers.LoadOrStore(t, new(staleInstance)) }

// staleOf returns the stale instance of an actor, or nil.
func (p *process) staleOf(t remote.Target) *staleInstance {
	value, _ := p.leftovers.Load(t)
	i, _ := value.(*staleInstance)
	return i
}

// discard makes the application forget the stale instance of an actor, and reports whether none is left.
func (s *Sidecar) discard(t remote.Target) (gone bool) {
	i := s.staleOf(t)
	if i == nil {
		return true
	}

	i.removing.Lock()
	defer i.removing.Unlock()
	isGone := func() bool { return s.staleOf(t) != i }
	if isGone() {
		return true
	}

	// An SDK keeps an instance if a change in its deactivation is refused. Probes then restart the application.
	// Without them the actor would be stuck, so fence drops those changes instead (docs/design/sidecar.md#containers-end-alone).
	i.muted.Store(!s.config.Probes)
	defer i.muted.Store(false)
	c := s.callBack(callback{method: http.MethodDelete, path: actorPath(t), obsolete: isGone, instance: new(t)})
	switch {
	case c == nil || c.Lost != "":
	case lacksInstance(&c.Result, t), !keepsInstance(&c.Result) && c.Result.Status != http.StatusInternalServerError:
		s.leftovers.CompareAndDelete(t, i)
	case !i.kept.Swap(true):
		s.config.Logger.Error("the deactivation of a stale instance has failed: restart the application", "target", t.String(), "error", fmt.Sprintf("%.300s", c.Result.Body))
		fallthrough
	default:
		s.spoil()
	}
	return isGone()
}

func (s *Sidecar) discardAll(ctx context.Context) {
	s.leftovers.Range(func(t, _ any) bool {
		s.discard(t.(remote.Target))
		return ctx.Err() == nil
	})
}

// keptInstances returns the stale instances whose deactivation has failed.
func (p *process) keptInstances() map[remote.Target]*staleInstance {
	kept := map[remote.Target]*staleInstance{}
	for t, value := range p.leftovers.Range {
		if i := value.(*staleInstance); i.kept.Load() {
			kept[t.(remote.Target)] = i
		}
	}
	return kept
}

// forgetLost forgets the kept instances after a restart of the application that no request has noticed.
func (s *Sidecar) forgetLost() {
	for t, i := range s.keptInstances() {
		if r, err := s.callAbsent(t); err != nil || !lacksInstance(r, t) {
			return
		}
		s.leftovers.CompareAndDelete(t, i)
	}
}

// endSpoiled ends a process with a command, whose application keeps a stale instance. Idle instances store their state first.
func (s *Sidecar) endSpoiled() {
	if s.config.Detached || s.spoiled.Swap(true) {
		return
	}
	go func() {
		s.collectActors(context.Background(), time.Now())
		s.staled.Do(func() { close(s.stale) })
	}()
}

// evictStale discards an instance that the server has found stale. A method cannot be stopped, so one that runs ends
// the session. The server then gets no answer, and goes on refusing the changes of the actor.
func (s *Sidecar) evictStale(a *actor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.running > 0 {
		s.Superseded("all requests")
		return
	}
	a.active = false
	s.markStale(a.target)
	go func() {
		a.activation.Lock()
		gone := s.discard(a.target)
		a.activation.Unlock()
		if !gone && !s.config.Detached {
			s.Superseded("all requests")
		}
		s.collectActor(a, true)
	}()
}

// outsider is a key in the context of a request that the application's SDK cannot have sent.
type outsider struct{}

// markOutsider marks a request from another host than the application's, or with another protocol than that of kar-sdk.
func (s *Sidecar) markOutsider(r *http.Request) *http.Request {
	kind := s.sdk.Load()
	otherProtocol := kind != nil && *kind == sdkNode && r.ProtoMajor == 1
	if otherProtocol || (!login.IsLoopback(r.RemoteAddr) && login.IsLoopback(s.config.Application)) {
		return r.WithContext(context.WithValue(r.Context(), outsider{}, true))
	}
	return r
}

// fence returns an error if a change of an actor may come from a stale instance. SDKs keep an instance whose
// deactivation fails, so fence mutes the changes of a deactivation unless probes can restart the application.
func (s *Sidecar) fence(ctx context.Context, t remote.Target) (muted bool, err error) {
	i := s.staleOf(t)
	switch {
	case i != nil && i.muted.Load() && ctx.Value(outsider{}) == nil:
		return true, nil
	case i != nil, ctx.Value(outsider{}) == nil && s.isDeparting(ctx, t), s.hasUnknownInstance(t):
		return false, &refusal{remote.Failed(409, "the application has a stale instance of %s: call the actor, or restart the application", t)}
	}
	return false, nil
}

// absentMethod is the name of no method. SDKs name it in their refusal only if they have the instance.
const absentMethod = "holdfast-has-instance"

var errNoSDK = errors.New("the application has no SDK")

// callAbsent asks only an SDK. Another application may run any method that it is given.
func (s *Sidecar) callAbsent(t remote.Target) (*remote.Result, error) {
	if kind, _ := s.identify(); kind == sdkNone {
		return nil, errNoSDK
	}
	return s.callBackOnce(callback{method: http.MethodPost, path: actorPath(t) + "/" + absentMethod, contentType: kar.ContentType, body: []byte("[]"), within: askTime})
}

// hasUnknownInstance reports whether an SDK has an instance that an earlier sidecar has activated.
func (s *Sidecar) hasUnknownInstance(t remote.Target) bool {
	if s.known.Load() || !slices.Contains(s.config.Types, t.Type) || s.actorOf(t) != nil {
		return false
	}
	r, err := s.callAbsent(t)
	return err == nil && isText(r, http.StatusNotFound) && bytes.Contains(r.Body, []byte(absentMethod)) && s.actorOf(t) == nil
}

func isText(r *remote.Result, status uint16) bool {
	return r.Status == status && strings.HasPrefix(r.ContentType, "text/plain")
}

// thrown returns the stack of an exception in an answer.
func thrown(r *remote.Result) (stack string, ok bool) {
	var e struct{ Stack string }
	ok = bytes.HasPrefix(r.Body, []byte(`{"error":true`)) && json.Unmarshal(r.Body, &e) == nil
	return e.Stack, ok
}

// keepsInstance reports whether an answer is that of an SDK to an activation or a deactivation that has thrown an exception.
func keepsInstance(r *remote.Result) bool {
	_, threw := thrown(r)
	return threw || isText(r, http.StatusBadRequest)
}

// mayBeStale reports whether the answer to an activation may be that for an instance which existed. Many
// applications without an SDK answer 200 for a new one, too.
func (s *Sidecar) mayBeStale(r *remote.Result) bool {
	return r.Status == http.StatusOK && (!s.known.Load() || string(r.Body) == "existing instance")
}

// lacksInstance reports whether the answer to a method says that it has not run, for want of an instance.
func lacksInstance(r *remote.Result, t remote.Target) bool {
	if stack, threw := thrown(r); threw { // Python, before its first instance of the type
		return strings.Contains(stack, "_actor_instances[") && strings.HasSuffix(stack, "KeyError: '"+t.Type+"'\n")
	}
	return r.Status == http.StatusNotFound && slices.ContainsFunc(
		[]string{"no actor with type " + t.Type, "no actor type " + t.Type + " with id", "Actor instance not found: " + t.Type},
		func(text string) bool { return bytes.HasPrefix(r.Body, []byte(text)) })
}
