package client

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// RetryInTransit treats each error with [Error.InTransit] as an outage. The error gets the code unavailable, with its own
// code in Also. So the connection retries the request, and an activity that returns the error is retried, too.
//
// Use it when an activity calls another server. Without it, an expired token or a proxy's 404 ends the activity for
// good, as if the other side had rejected the request. A handler's own error stays final with any code.
func RetryInTransit() HTTPOption { return func(c *httpConn) { c.retriesInTransit = true } }

// becomeOutage makes an error temporary.
func (e *Error) becomeOutage() {
	if e.Code != msg.CodeUnavailable {
		e.Also = slices.Insert(e.Also, 0, e.Code)
	}
	e.Code = msg.CodeUnavailable
	e.Class = uint8(msg.ClassUnavailable)
	e.Retryable = true
}
