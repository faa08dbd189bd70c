package client

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// RetryInTransit treats each error with [Error.InTransit] as an outage. The error gets the code unavailable, with its own
// code in Also. So the connection retries the request. A handler's own error stays final with any code.
//
// It is for clients outside of activities. An activity that returns such an error is retried without it.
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
