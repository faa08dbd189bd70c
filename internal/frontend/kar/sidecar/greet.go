package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"
)

// This file finds out whether an application is behind its port, because a forwarded port is open before its application is.
// The application needs no route for that beyond those of KAR's protocol (docs/design/sidecar.md#an-unanswered-callback-still-runs).

const (
	// forwardTime is ample for a forwarder on this machine to close a connection that it cannot pass on.
	forwardTime = 500 * time.Millisecond
	// holdAgainTime replaces askTime for an application that has held a connection before. Each failed request for its health
	// makes a callback wait this long.
	holdAgainTime = 50 * time.Millisecond
)

var errGateway = errors.New("a proxy answers in place of the application")

// greet returns nil if a callback would reach the application. It asks nothing if the last request was answered.
func (s *Sidecar) greet() error {
	if !s.responds.Load() && !s.config.TrustClosed && !s.awaitsRequest() {
		if err := s.reach(); err != nil && !isTimeout(err) { // after a timeout, the application is busy, or ignores the request
			return err
		}
	}
	return s.checkGateway()
}

// awaitsRequest reports whether a command without actors or an SDK keeps a new connection open. This spares it a question:
// any request can reach a handler of a service, and one that throws ends a program in Node.
func (s *Sidecar) awaitsRequest() bool {
	switch {
	case s.config.Detached, len(s.config.Types) > 0, s.knownSDK() != sdkNone:
		return false
	case s.config.H2C:
		return s.holdsConnection()
	}
	return s.wires.staysOpen(forwardTime)
}

// reach returns nil at the first sign of the application.
func (s *Sidecar) reach() (err error) {
	for _, question := range s.questions() {
		if _, err = s.callBackOnce(question); err == nil {
			s.greeted.Store(true)
		}
		if !isBrokenOff(err) {
			return err
		}
	}
	mustAnswer := len(s.config.Types) > 0 || s.greeted.Load() // KAR's protocol has no question for a service
	if !mustAnswer && s.holdsConnection() {
		return nil
	}
	return fmt.Errorf("the port closes each connection without a response: %w; if the application itself does so, add -trust_closed_connections", err)
}

// questions returns requests that change nothing. The health is last, because a handler that does not expect it may throw,
// which ends a program in Node.
func (s *Sidecar) questions() []callback {
	if len(s.config.Types) == 0 {
		return []callback{healthQuestion(askTime)}
	}
	return []callback{s.typeQuestion(), healthQuestion(askTime)}
}

// typeQuestion asks for the first actor type, as KAR's own sidecar does.
func (s *Sidecar) typeQuestion() callback {
	return callback{method: http.MethodHead, path: implPath + url.PathEscape(s.config.Types[0]), within: askTime}
}

func healthQuestion(within time.Duration) callback {
	return callback{method: http.MethodGet, path: healthPath, all: true, within: within}
}

// holdsConnection reports whether the port waits for a request. A forwarder without an application closes a connection unasked.
func (s *Sidecar) holdsConnection() bool {
	conn, err := (&net.Dialer{Timeout: askTime}).DialContext(context.Background(), "tcp", s.config.Application)
	if err != nil {
		return false
	}
	defer conn.Close()
	wait := askTime
	if s.held.Load() {
		wait = holdAgainTime
	}
	_ = conn.SetReadDeadline(time.Now().Add(wait)) // the read reports a failure
	_, err = conn.Read(make([]byte, 1))
	holds := err == nil || isTimeout(err) // with HTTP/2, a server may speak first
	s.held.Store(holds)
	return holds
}

// checkGateway returns an error while only a proxy has answered for an application with actors. Such an application
// must confirm its types, even if it has no path for its health.
func (s *Sidecar) checkGateway() error {
	if !s.gateway.Load() || s.sdk.Load() != nil || len(s.config.Types) == 0 {
		return nil
	}
	r, err := s.callBackOnce(s.typeQuestion())
	if err == nil && isGateway(r) {
		return errGateway
	}
	return nil
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// isBrokenOff reports whether the other side has ended a request without an answer.
func isBrokenOff(err error) bool { return err != nil && !notSent(err) && !isTimeout(err) }
