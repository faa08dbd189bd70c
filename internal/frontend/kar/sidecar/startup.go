package sidecar

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file lets activations wait for an application whose web server has opened its port before deploying it, as
// Open Liberty does (docs/design/sidecar.md#an-activation-waits-until-its-application-is-deployed).

var errNotDeployed = errors.New("an activation gets an HTML page with 404: " +
	"the application is still starting, has failed to deploy, or lacks the routes under " + implPath)

// startup keeps actors from moving to a process while activations wait there.
type startup struct {
	mu       sync.Mutex
	waiting  int  // activations that have got errNotDeployed
	balances bool // actors may move while none waits

	withdrawn atomic.Pointer[time.Time] // when the offers were last withdrawn for errNotDeployed
}

// isGivingBack reports whether some waiting activation may not have noticed the last withdrawal yet. The port is open, so the
// offers would return at once, and each activation would withdraw them again, with new connections to all nodes.
func (s *startup) isGivingBack() bool {
	at := s.withdrawn.Load()
	return at != nil && time.Since(*at) < 2*refusedMax
}

// showsDeployment reports whether an answer activates an actor, shows an SDK, or confirms a type.
func showsDeployment(c callback, r *remote.Result) bool {
	switch {
	case c.isActivation():
		return r.Status < http.StatusBadRequest
	case c.path == healthPath:
		return sdkOf(r) != sdkNone
	}
	return c.method == http.MethodHead && strings.HasPrefix(c.path, implPath) && r.Status == http.StatusOK
}

// callActivation asks the application for an instance of the attempt's actor.
func (a *attempt) callActivation() *remote.Completion {
	s, target := a.s, &a.Invocation.Target
	waits := false
	postponed := func() {
		s.suspendHold(a)
		if !waits {
			waits = true
			s.beginWait(*target)
		}
	}

	path := actorPath(*target) + "?session=" + a.sessionText()
	c := a.callBack(callback{method: http.MethodGet, path: path, begins: a.begins, instance: target, postponed: postponed, hasRun: a.named.Load})

	switch {
	case !waits:
	case c != nil && c.Unsent:
		// The server assigns the invocation again after a pause, perhaps to this process. If the
		// sidecar were ready in between, a rollout could go on to the next pod.
		time.AfterFunc(remote.AttemptsRetry.Max+absenceMax, s.endWait)
	default:
		s.endWait()
	}
	return c
}

func (s *Sidecar) beginWait(t remote.Target) {
	s.startup.mu.Lock()
	defer s.startup.mu.Unlock()
	s.startup.waiting++
	if s.startup.waiting == 1 {
		s.client.SuspendBalance()
		s.config.Logger.Error("invocations wait for the application", "target", t.String(), "error", errNotDeployed)
	}
}

func (s *Sidecar) endWait() {
	s.startup.mu.Lock()
	defer s.startup.mu.Unlock()
	s.startup.waiting--
	if s.startup.waiting == 0 && s.startup.balances {
		s.client.Balance()
	}
}

// allowBalance lets actors move to and from the process whenever no activation waits.
func (s *Sidecar) allowBalance() {
	s.startup.mu.Lock()
	defer s.startup.mu.Unlock()
	s.startup.balances = true
	if s.startup.waiting == 0 {
		s.client.Balance()
	}
}

// awaitsDeployment reports whether an activation waits for an application that has given no sign of itself.
func (s *Sidecar) awaitsDeployment() bool {
	s.startup.mu.Lock()
	defer s.startup.mu.Unlock()
	return s.startup.waiting > 0 && !s.deployed.Load()
}
