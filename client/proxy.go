package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// attempted has the facts about an attempt that its Error lacks.
type attempted struct {
	byProxy   bool          // the error is not a server's
	abandoned bool          // the attempt has left a request without an answer
	broken    bool          // a server, and not only a proxy, had the connection that has ended
	answered  bool          // the request crosses, and the server has marked the error as its answer
	unsent    bool          // the context had ended before the request could leave
	server    string        // the URL that the attempt has used
	pause     time.Duration // that the proxy has asked for
	deadline  time.Time     // of the request
}

// result returns the consequences of the attempt's error.
func (a attempted) result(failure *Error) retry.Result {
	result := retry.Result{Retryable: failure.Retryable, Unknown: failure.Unknown, Pause: a.pause}
	result.Left = a.broken || slices.Contains(failure.Also, msg.CodeServerLeft)
	if slices.Contains(failure.Also, msg.CodeOverloaded) {
		result.Pause, result.Deadline = msg.OverloadPause, a.deadline
	}
	// These errors say nothing about earlier requests.
	leavesKeyFree := failure.Retryable || (msg.Class(failure.Class).InvitesRetry() && !failure.Final)
	if a.byProxy || leavesKeyFree || failure.Code == msg.CodeUnauthenticated || failure.Code == msg.CodeDenied {
		result.Unknown = result.Unknown || a.abandoned
		result.Refused = !result.Retryable && !result.Unknown
	}
	return result
}

// decodeHTTP returns the reply or the error in an answer of a server or of a proxy.
func (o *outgoing) decodeHTTP(r *http.Response, body []byte) (Reply, *Error) {
	if encoding := proxied.Encoding(r); encoding != "" && len(body) > 0 {
		o.last.byProxy, o.last.pause = true, proxied.RetryAfter(r.Header)
		return Reply{}, encodingError(r, encoding)
	}
	if o.crosses {
		return o.decodeCrossing(r, body, crossing.OutcomeIn(r.Header))
	}
	body = o.call.withEnvelope(r, body)
	if !proxied.IsSuccess(r) && !isAbsent(r) && serverError(r.StatusCode, body) == nil {
		o.last.byProxy, o.last.pause = true, proxied.RetryAfter(r.Header)
		return Reply{}, proxyError(r, body)
	}
	reply, failure := o.call.decode(r.StatusCode, r.Status, Reply{Body: body, ContentType: r.Header.Get("Content-Type")})
	if failure != nil {
		failure.Message += proxied.LostLogin(r)
		failure.InTransit = crossing.OutcomeIn(r.Header) == crossing.Refusal
	}
	return reply, failure
}

func isAbsent(r *http.Response) bool { return r.Header.Get(proxied.HeaderAnswer) == proxied.Absent }

// hidesError reports whether the answer to HEAD lacks a body that may have the error of a server.
func hidesError(r *http.Response) bool {
	return r.StatusCode >= http.StatusBadRequest && !isAbsent(r) && strings.HasPrefix(r.Header.Get("Content-Type"), contentTypeJSON)
}

// saysAbsent reports whether the body of a server's 404 is about the entity, and not about its kind or the
// path. These errors have one code, but in all releases only the first ends so.
func saysAbsent(body []byte) bool {
	e := serverError(http.StatusNotFound, body)
	return len(body) == 0 || (e != nil && msg.IsAbsent(e.Message))
}

// serverError returns the error in the answer of a server, or nil if the body has none.
func serverError(status int, body []byte) *Error {
	var failure answer.Failure
	if json.Unmarshal(body, &failure) != nil || failure.Error.Code == "" {
		return nil //nolint:nilerr // a body that is no JSON has no error of a server
	}
	e := &failure.Error
	found := errorOf(&msg.Error{Code: e.Code, Class: msg.ClassOfStatus(status), Message: e.Message, Detail: e.DetailBytes(), Also: e.Also})
	if e.Class != nil {
		found.Class = *e.Class
	}
	found.RetryAfter = time.Duration(failure.RetryAfter) * time.Second
	if failure.Final {
		found.Retryable, found.Unknown = false, false
		found.Final = true
	}
	return found
}

// proxyError returns the error for an answer that is not a server's.
func proxyError(r *http.Response, body []byte) *Error {
	e := &msg.Error{Code: msg.CodeFailed, Class: msg.ClassOfStatus(r.StatusCode), Message: proxied.Describe(r, body)}
	switch {
	case proxied.IsAway(r.StatusCode):
		e.Code, e.Class = msg.CodeUnavailable, msg.ClassUnavailable
	case r.StatusCode == http.StatusTooManyRequests:
		e.Code = msg.CodeResourceExhausted
	}
	failure := errorOf(e)
	failure.InTransit = !failure.Retryable && !blamesRequest(r.StatusCode)
	if r.StatusCode < http.StatusMultipleChoices || r.StatusCode >= http.StatusInternalServerError {
		failure.Unknown = true // the proxy may have passed the request on
	}
	return failure
}

// encodingError returns the error for an answer that a proxy has compressed. It may be that of a server, with any outcome.
func encodingError(r *http.Response, encoding string) *Error {
	failure := proxyError(r, nil)
	failure.Message = fmt.Sprintf("HTTP %s has the encoding %.40q, which the client does not accept: let the proxy heed Accept-Encoding", r.Status, encoding)
	failure.InTransit = !failure.Retryable
	failure.Unknown = true
	return failure
}

// blamesRequest reports whether a proxy's status is about this one request, which would get it again.
func blamesRequest(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return true
	}
	return false
}

// shortenWait lets the next attempt of a wait end before any timeout of a proxy. Its answer shows that the server lives.
func (to *call) shortenWait() {
	if path, query, found := strings.Cut(to.path, "?"); found {
		wait := waitMax
		if to.operation == crossing.Await {
			wait = crossing.WaitMax
		}
		to.path = path + "?" + strings.Replace(query, "wait="+wait.String(), "wait=500ms", 1)
	}
}
