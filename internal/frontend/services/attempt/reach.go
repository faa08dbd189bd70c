package attempt

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps an outage from using up the attempts of a trigger's invocation, which has no caller to try again.
// See docs/design/services.md#attempts-that-do-not-reach-their-handler.

// reach says how far an attempt has come.
type reach uint8

const (
	unreached reach = iota // it was not sent, or was refused before its handler
	inDoubt                // the service is down, or the handler has crashed or blocked it before its first byte
	reached
)

// whileAway has the pauses between such attempts. The handler's own policy may have short ones, since it expects few.
var whileAway = Policy{First: retryFirstDefault, Factor: retryFactorDefault, Max: 30 * time.Second}

// reachOf judges the head of an answer.
func reachOf(response *http.Response, contentType string) reach {
	switch status := response.StatusCode; {
	case status == http.StatusOK && strings.HasPrefix(response.Header.Get("Content-Type"), contentType):
		return reached
	case status >= http.StatusInternalServerError && status != http.StatusServiceUnavailable:
		return inDoubt
	case status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge: // the fault may lie in this invocation
		return inDoubt
	}
	return unreached
}

// isExcused reports whether the failure of the attempt does not count.
func (a *attempt) isExcused() bool {
	in := a.replay.Input
	return in != nil && in.IsOfTrigger() && (a.reach == unreached || (a.reach == inDoubt && !a.wasUp))
}

func (a *attempt) noteUnreached() {
	a.tally.Unreached++
	a.tally.UnreachedAt = msg.TimeOf(a.client.config.Now())
}

// leaveOutUnreached hides the excused attempts from the policy of the handler, and from those of its steps in the SDK.
func (a *attempt) leaveOutUnreached() {
	a.tally.Unreached = min(a.tally.Unreached, a.replay.Retries)
	a.replay.Retries -= a.tally.Unreached
	a.replay.Since = max(a.replay.Since, a.tally.UnreachedAt)
}

// isUp reports whether the service answers a request that runs no handler. It need not know the path.
func (a *attempt) isUp() bool {
	ctx, cancel := context.WithTimeout(a.ctx, connectTimeout)
	defer cancel()
	response, err := a.client.Send(ctx, a.deployment, "/health", nil, nil)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, headerBytesMax) // see closeTimeout
	return response.StatusCode < http.StatusBadGateway         // the higher ones are those of proxies
}
