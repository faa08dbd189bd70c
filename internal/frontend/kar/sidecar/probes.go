package sidecar

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file has the kubelet restart an application, and fences the application until then (docs/design/sidecar.md#containers-end-alone).

// The paths for the probes of the application's container. The kubelet asks for the first one after each
// start of that container until it passes, and then only for the second.
const (
	StartedPath = "/application/started"
	AlivePath   = "/application/alive"
)

const (
	// OwnProbe is the parameter of both paths with the container's own probe, which must pass too. Its value is
	// OwnPort, or a URL without a host, such as http://:8080/health.
	OwnProbe = "then"
	// OwnPort is the probe that passes while the application listens.
	OwnPort = "listens"
)

const (
	// fenceTime outlasts the usual periods of probes and of grace. A fence must end without a probe, because the kubelet
	// makes none before a postStart hook has succeeded, which may need the sidecar.
	fenceTime = 2 * time.Minute
	// fenceWaitMax is the time for which a request waits for a startup probe: more than Kubernetes' default period of 10 s.
	fenceWaitMax = 15 * time.Second
)

// extendFence notes a sign that the application is older than this process.
func (p *process) extendFence() { p.fenceEnd.Store(new(time.Now().Add(fenceTime))) }

// isFenced reports whether the application may run methods of an earlier sidecar.
func (p *process) isFenced() bool {
	end := p.fenceEnd.Load()
	return end != nil && !p.started.Load() && len(p.config.Types) > 0 && time.Now().Before(*end)
}

// passesFence reports whether a request may take effect. It waits, because a new application may be faster than its
// startup probe. The requests of an old one end with their connections before that probe.
func (p *process) passesFence(r *http.Request) bool {
	if !p.isFenced() || r.Method == http.MethodGet || r.Method == http.MethodHead || r.Context().Value(outsider{}) != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(r.Context(), fenceWaitMax)
	defer cancel()
	for retry.Sleep(ctx, lookEvery) {
		if !p.isFenced() {
			return retry.Sleep(ctx, lookEvery) && ctx.Err() == nil // the end of the connection may not have been read yet
		}
	}
	return false
}

// spoil asks for the restart of an application that keeps a stale instance, and lets its other instances store their state.
func (s *Sidecar) spoil() {
	if s.config.Probes && !s.spoiled.Swap(true) {
		go s.collectActors(context.Background(), time.Now())
	}
}

func (s *Sidecar) serveStarted(w http.ResponseWriter, r *http.Request) {
	if s.probed.Load() || !r.URL.Query().Has(OwnProbe) { // an own probe may have failed since before this process
		s.known.Store(true)
	}
	s.departing.Clear()
	s.restarted.Store(s.signs.Load())
	s.started.Store(true)
	s.silence.Store(0)
	if s.spoiled.Swap(false) {
		go s.discardAll(context.WithoutCancel(r.Context()))
	}
	s.serveOwnProbe(w, r)
}

func (s *Sidecar) serveAlive(w http.ResponseWriter, r *http.Request) {
	s.extendFence()
	s.probed.Store(true)
	s.signs.Add(1)
	if err := s.needsRestart(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	s.serveOwnProbe(w, r)
}

// serveOwnProbe answers a probe that the sidecar has passed. The kubelet follows a redirect within the same host.
func (s *Sidecar) serveOwnProbe(w http.ResponseWriter, r *http.Request) {
	own := r.URL.Query().Get(OwnProbe)
	to, err := url.Parse(own)
	switch {
	case own == "", own == OwnPort && s.listens(r.Context()):
		writeText(w, http.StatusOK, "OK")
	case own == OwnPort:
		http.Error(w, "the application does not listen at "+s.config.Application, http.StatusServiceUnavailable)
	case err != nil || (to.Scheme != "http" && to.Scheme != "https") || to.Hostname() != "" || to.Port() == "":
		http.Error(w, fmt.Sprintf("%s=%.100q: want %s, or a URL such as http://:8080/health", OwnProbe, own, OwnPort), http.StatusBadRequest)
	default:
		to.Host = net.JoinHostPort((&url.URL{Host: r.Host}).Hostname(), to.Port())
		http.Redirect(w, r, to.String(), http.StatusFound)
	}
}

// needsRestart returns why only a restart of the application helps, or nil.
func (s *Sidecar) needsRestart(ctx context.Context) error {
	kind := s.sdk.Load()
	switch {
	case !s.started.Load():
		return errOutlived
	case kind != nil && *kind == sdkNode && !s.spoken.Load() && s.listens(ctx):
		// The SDK may be known from the previous application. One that does not listen yet may still load it.
		return errOrphaned
	case s.isStale() && s.callbacks.Load() > 0:
		return fmt.Errorf("the application still runs %d methods of an ended session: restart it", s.callbacks.Load())
	case s.unanswered.Load() > 0:
		return errUnanswered
	case s.spoiled.Load():
		return errSpoiled
	}
	return s.checkSilence(s.config.SilenceMax)
}
