package sidecar

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file handles a callback that was sent and not answered. Its code may still run, and its requests for state name no
// sender. So its attempt stays in progress until the application has ended (docs/design/sidecar.md#an-unanswered-callback-still-runs).

const (
	// exitGrace is the time in which the end of the application shows after a connection to it broke.
	exitGrace = 500 * time.Millisecond
	// storeTime bounds the deactivations of other actors before the application is killed.
	storeTime = 5 * time.Second
	// witnessEvery is how often the sidecar asks whether the instance of an unanswered callback is gone.
	witnessEvery = time.Second
	// headersTimeout is the default of that setting in Node, and the least time after which Node gives up a request.
	headersTimeout = time.Minute
)

var (
	errUnanswered = errors.New("a callback got no answer and may still run: restart the application")
	errKilled     = errors.New("a callback got no answer, so the application was killed: start it again")
	errForeign    = errors.New("the answer is a page of another server")
)

// Doomed returns a channel that is closed when the caller must kill the application, and then close Config.Exited.
func (s *Sidecar) Doomed() <-chan struct{} { return s.doomed }

// callBackWithCare makes a request that runs code of the user. It avoids one that would stay unanswered, and rejects a foreign answer.
func (s *Sidecar) callBackWithCare(c callback) (*remote.Result, error) {
	s.identifyDeployed()
	if err := s.greet(); err != nil {
		return nil, errNotSent{err}
	}

	// A sign of the application that comes later does not show who has answered this request.
	wasDeployed := s.deployed.Load()
	s.pending.Add(1)
	r, err := s.callBackOnce(c)
	s.pending.Add(-1)
	if errors.Is(err, errPartlyRead) && c.instance != nil && s.knownSDK() != sdkNone { // an SDK starts no method without its arguments
		return nil, errNotSent{errUnread}
	}
	if err == nil && c.instance != nil {
		err = s.checkOrigin(c, r, wasDeployed)
	}
	return r, err
}

// isGateway reports whether an answer has a status that proxies give in place of their application.
func isGateway(r *remote.Result) bool {
	return r.Status >= http.StatusBadGateway && r.Status <= http.StatusGatewayTimeout
}

// checkOrigin returns an error for an answer to a callback of an actor that KAR's SDKs never give, but proxies do, or
// web servers that have not deployed their application yet.
func (s *Sidecar) checkOrigin(c callback, r *remote.Result, wasDeployed bool) error {
	mayBeEarly := c.isActivation() && !wasDeployed && !c.hasRun()
	if mayBeEarly && isNotFoundPage(r) {
		// The page may be the application's own. If it confirms its type now, the next page counts as its answer.
		_, _ = s.callBackOnce(s.typeQuestion())
		return errNotSent{errNotDeployed}
	}
	if !isHTML(r) && !isGateway(r) {
		return nil
	}

	kind, _ := s.identify()
	isMethod := c.method == http.MethodPost // an application without an SDK need not serve activations
	if kind != sdkNone || (isMethod && s.isHealthPage(r)) {
		return errForeign
	}
	return s.checkGateway()
}

// isHealthPage reports whether an answer is the page that has come in place of the health, too.
func (s *Sidecar) isHealthPage(r *remote.Result) bool {
	page := s.paged.Load()
	return page != nil && s.sdk.Load() == nil && page.sum == msg.FingerprintOf(r.Body)
}

func hasHTMLType(r *remote.Result) bool { return strings.HasPrefix(r.ContentType, "text/html") }

func isHTML(r *remote.Result) bool { return r.Status == http.StatusOK && hasHTMLType(r) }

func isNotFoundPage(r *remote.Result) bool { return r.Status == http.StatusNotFound && isDocument(r) }

// isDocument reports whether an answer is a whole HTML page. Some web servers give that content type to any text.
func isDocument(r *remote.Result) bool {
	return hasHTMLType(r) && bytes.HasPrefix(bytes.TrimLeft(r.Body, "\ufeff \t\r\n"), []byte("<"))
}

// nodeAdvice names the settings with which Node gives up no request.
const nodeAdvice = "in Node, set headersTimeout and requestTimeout of the server to 0"

// remoteNodeAdvice names the setting with which Node closes no idle connection.
const remoteNodeAdvice = "with Node on another host, set keepAliveTimeout of the server to 0"

// withAdvice adds a likely remedy to the failure of a callback that has lasted for a time.
func withAdvice(failure error, lasted time.Duration) error {
	if errors.Is(failure, errMayHaveExpired) {
		failure = fmt.Errorf("%w (%s)", failure, remoteNodeAdvice)
	}
	if lasted < headersTimeout && !errors.Is(failure, errPartlyRead) {
		return failure
	}
	return fmt.Errorf("%w (%s)", failure, nodeAdvice)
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

	// The connection may have broken because the application is ending. Give that a moment to show.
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

	// The method may still be running. A retry in the same process would run beside it, and its late writes could replace
	// acknowledged ones. So the attempt lasts until the application has ended (docs/design/sidecar.md#an-unanswered-callback-still-runs).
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

	switch {
	case s.crashed.Load():
		return nil, true
	case isGone && s.isLeaving(), u.closed && err == nil, s.restarted.Load() > u.signs, s.stops.Load() != u.stops:
		return u.lost(), true
	case isAbsent && !isGone && s.unanswered.Load() == 0:
		// Too early to tell: in a crash, the other connections close within exitGrace.
	case isGone && s.unanswered.Load() == 0:
		// The port has closed together with the connections of all callbacks, which counts as a crash.
		s.crashed.Store(true)
		s.staled.Do(func() { close(s.stale) })
		s.noteAbsent()
		return nil, true
	case isAbsent && !u.closed:
		// This may be a graceful shutdown, which closes the port first. The wait ends when the port opens again.
		u.closed = true
		s.signs.Add(1)
		s.noteAbsent()
	case u.lacksWitness():
		return u.lost(), true
	}
	return nil, false
}

// isLeaving reports whether the process was asked to end. No application follows then, and no attempt is to blame.
func (s *Sidecar) isLeaving() bool { return s.client.Dismissed() || s.draining.Load() }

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
	return &remote.Completion{Lost: "the application broke off the request: " + u.cause.Error(), Unsent: u.bystander || u.s.isLeaving()}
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
		s.storeIdle(ctx)
		s.logActive()
		close(s.doomed)
	})
}
