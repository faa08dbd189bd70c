package sidecar

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file handles a callback that was sent and not answered. Its code may still run, and its requests for state name no
// sender. So its attempt stays in progress until the application has ended (docs/adr/0131).

const (
	// exitGrace is the time in which the end of the application shows after a connection to it broke.
	exitGrace = 500 * time.Millisecond
	// storeTime bounds the deactivations of other actors before the application is killed.
	storeTime = 5 * time.Second
	// witnessEvery is how often the sidecar asks whether the instance of an unanswered callback is gone.
	witnessEvery = time.Second
)

var (
	errUnanswered = errors.New("a callback got no answer and may still run: restart the application")
	errKilled     = errors.New("a callback got no answer, so the application was killed: start it again")
	errForeign    = errors.New("the answer is a page of another server")
	errGateway    = errors.New("a proxy answers in place of the application")
)

// Doomed returns a channel that is closed when the caller must kill the application, and then close Config.Exited.
func (s *Sidecar) Doomed() <-chan struct{} { return s.doomed }

// callBackWithCare makes a request that runs code of the user. It avoids one that would stay unanswered, and rejects a foreign answer.
func (s *Sidecar) callBackWithCare(c callback) (*remote.Result, error) {
	if err := s.greet(); err != nil {
		return nil, errNotSent{err}
	}
	s.pending.Add(1)
	r, err := s.callBackOnce(c)
	s.pending.Add(-1)
	if err == nil && c.instance != nil {
		err = s.checkOrigin(c, r)
	}
	return r, err
}

// greet makes a harmless request, unless the last one was answered. A forwarded port is open before its application is.
func (s *Sidecar) greet() error {
	if !s.responds.Load() && !s.config.TrustClosed {
		_, err := s.callBackOnce(callback{method: http.MethodGet, path: healthPath, within: askTime})
		if err != nil && !isTimeout(err) { // after a timeout, the application is busy, or ignores the path
			return err
		}
	}
	return s.checkGateway()
}

// checkGateway returns an error while only a proxy has answered for an application with actors. Such an application
// must confirm its types, even if it has no path for its health.
func (s *Sidecar) checkGateway() error {
	if !s.gateway.Load() || s.sdk.Load() != nil || len(s.config.Types) == 0 {
		return nil
	}
	r, err := s.callBackOnce(callback{method: http.MethodHead, path: implPath + url.PathEscape(s.config.Types[0]), within: askTime})
	if err == nil && isGateway(r) {
		return errGateway
	}
	return nil
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// isGateway reports whether an answer has a status that proxies give in place of their application.
func isGateway(r *remote.Result) bool {
	return r.Status >= http.StatusBadGateway && r.Status <= http.StatusGatewayTimeout
}

// checkOrigin returns an error for an answer to a callback of an actor that KAR's SDKs never give, but proxies do.
func (s *Sidecar) checkOrigin(c callback, r *remote.Result) error {
	isPage := r.Status == http.StatusOK && strings.HasPrefix(r.ContentType, "text/html")
	if !isPage && !isGateway(r) {
		return nil
	}
	kind, _ := s.identify()
	isMethod := c.method == http.MethodPost // an application without an SDK need not serve activations
	if kind != sdkNone || isMethod && s.isHealthPage(r) {
		return errForeign
	}
	return s.checkGateway()
}

// isHealthPage reports whether an answer is the page that has come in place of the health, too.
func (s *Sidecar) isHealthPage(r *remote.Result) bool {
	page := s.paged.Load()
	return page != nil && s.sdk.Load() == nil && page.sum == msg.FingerprintOf(r.Body)
}

// isDocument reports whether an answer is a whole HTML page. Some web servers give that content type to any text.
func isDocument(r *remote.Result) bool {
	return r.Status == http.StatusOK && strings.HasPrefix(r.ContentType, "text/html") && bytes.HasPrefix(bytes.TrimLeft(r.Body, "\ufeff \t\r\n"), []byte("<"))
}

// unanswered is a callback without an answer.
type unanswered struct {
	callback
	s     *Sidecar
	cause error
	stops int64 // process.stops when it was sent
	signs int64 // process.signs when its connection broke
	asked time.Time

	closed    bool // the port has refused a connection since then
	bystander bool // it broke in the shutdown that another callback had demanded
}

// await returns when the code of the callback has ended: nil if the session ends too, or else a lost attempt.
func (u *unanswered) await() *remote.Completion {
	s := u.s
	u.signs = s.signs.Load()
	for began := time.Now(); ; {
		if c, ended := u.look(); ended {
			return c
		}
		if u.closed {
			u.bystander = true
			break
		}
		if time.Since(began) >= exitGrace {
			break
		}
		if s.endsWithin(max(refusedFirst, time.Since(began)/2)) {
			return nil
		}
	}
	if s.config.TrustClosed {
		return u.lost()
	}
	s.unanswered.Add(1)
	defer s.unanswered.Add(-1)
	if !u.bystander {
		u.demandEnd()
	}
	for !s.endsWithin(lookEvery) {
		if c, ended := u.look(); ended {
			return c
		}
	}
	return nil
}

// look reports whether the application has ended. The session ends with a detached application that has crashed, so that
// the server looks for the culprit: it blames each attempt that a session reports as lost.
//
// A port that closes with the connections of all callbacks shows a crash. A port that closes later, or while one of them stays
// open, may show only the beginning of a graceful shutdown, so the application has ended when the next one starts.
func (u *unanswered) look() (c *remote.Completion, ended bool) {
	s := u.s
	var err error
	if s.config.Detached {
		err = s.dial(context.Background())
	}
	isAbsent := errors.Is(err, syscall.ECONNREFUSED)
	isGone := isAbsent && s.pending.Load() == 0
	isLeaving := s.client.Dismissed() || s.draining.Load() // no application follows
	switch {
	case s.crashed.Load():
		return nil, true
	case isGone && isLeaving, u.closed && err == nil, s.restarted.Load() > u.signs, s.stops.Load() != u.stops:
		return u.lost(), true
	case isAbsent && !isGone && s.unanswered.Load() == 0: // in a crash, the other connections close within exitGrace
	case isGone && s.unanswered.Load() == 0:
		s.crashed.Store(true)
		s.staled.Do(func() { close(s.stale) })
		s.noteAbsent()
		return nil, true
	case isAbsent && !u.closed:
		u.closed = true
		s.signs.Add(1)
		s.noteAbsent()
	case u.lacksWitness():
		return u.lost(), true
	}
	return nil, false
}

// lacksWitness reports whether the instance of the actor is gone, which shows a restart behind a port that stayed open.
func (u *unanswered) lacksWitness() bool {
	if u.instance == nil || !u.s.config.Detached || time.Since(u.asked) < witnessEvery {
		return false
	}
	u.asked = time.Now()
	r, err := u.s.callAbsent(*u.instance)
	return err == nil && lacksInstance(r, *u.instance)
}

func (u *unanswered) lost() *remote.Completion {
	return &remote.Completion{Lost: "the application broke off the request: " + u.cause.Error(), Unsent: u.bystander || u.s.client.Dismissed()}
}

// demandEnd has the application ended, unless that is under way. Idle instances store their state first.
func (u *unanswered) demandEnd() {
	s := u.s
	if s.client.Dismissed() || s.config.Gate.Asleep() {
		return
	}
	path, _, _ := strings.Cut(u.path, "?")
	s.config.Logger.Error("a callback got no answer and may still run: it is retried when the application has ended", "path", path, "error", u.cause)
	if s.config.Detached {
		s.spoil()
		return
	}
	s.doom.Do(func() {
		s.spoiled.Store(true)
		ctx, cancel := context.WithTimeout(context.Background(), storeTime)
		defer cancel()
		if s.client.Ready() == nil {
			s.deactivateAll(ctx)
		}
		close(s.doomed)
	})
}
