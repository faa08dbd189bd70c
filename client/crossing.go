package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file sends the requests of holdfast.Remote, with the invariants of package crossing
// (docs/design/calls-between-applications.md#the-called-side).

// invokeCrossing makes one attempt. It goes on to the other addresses only while it finds a server away.
func (c *httpConn) invokeCrossing(ctx context.Context, r Request) (Reply, error) {
	to, err := translateCrossing(r)
	if err != nil {
		return Reply{}, invalid(err)
	}
	if c.invalid != nil { // The next deployment can mend the address, so the request must wait for it.
		return Reply{}, inTransit(invalid(c.invalid))
	}

	o := outgoing{request: &r, call: to, crosses: true, trace: Traceparent(ctx), traceState: Tracestate(ctx)}
	var reply Reply
	var failure *Error
	var sent sendings
	ctx = sent.watch(ctx)
	for left := len(c.servers.urls); left > 0; left-- {
		_, used := c.servers.current()
		path := to.path
		o.last = attempted{}
		sent.hasDialled.Store(false)
		sent.hasConnected.Store(false)
		reply, failure = c.attempt(ctx, &o)
		if failure != nil && !o.last.answered {
			addAddress(failure, o.last.server)

			// The end of the context has the same error before and after a request has left.
			lacksConnection := sent.hasDialled.Load() && !sent.hasConnected.Load()
			if ctx.Err() != nil && (o.last.unsent || lacksConnection) {
				failure.Unknown = false
			}
			sent.noteFailure(failure)
			failure.Pause = o.last.pause
		}
		switch _, next := c.servers.current(); {
		case failure == nil:
			return reply, nil
		case o.last.answered:
			return Reply{}, failure
		case ctx.Err() != nil:
			return Reply{}, fmt.Errorf("wait for the answer to %s %s: %w; last attempt: %w", to.method, to.path, ctx.Err(), inTransit(failure))
		case to.path != path: // A proxy has ended a wait, which is no trouble if a short one works. This happens once.
			left++
		case next == used:
			return Reply{}, inTransit(failure)
		}
	}
	return Reply{}, inTransit(failure)
}

// sendings finds the requests of an attempt that have left without a response. Go's transport repeats one whose connection
// has broken, and reports only the last error. After the crash of a server, that is a refused connection.
type sendings struct {
	isOpen, wasLost          atomic.Bool
	hasDialled, hasConnected atomic.Bool // at the present address
}

func (s *sendings) watch(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) {
			s.noteEnd()
			s.hasDialled.Store(true)
		},
		GotConn: func(httptrace.GotConnInfo) {
			s.hasConnected.Store(true)
			s.isOpen.Store(true)
		},
		GotFirstResponseByte: func() { s.isOpen.Store(false) },
	})
}

// noteEnd notes that the last request gets no further response.
func (s *sendings) noteEnd() {
	if s.isOpen.Swap(false) {
		s.wasLost.Store(true)
	}
}

// noteFailure sets Unknown in the error of a request if that or an earlier one may have been accepted.
func (s *sendings) noteFailure(e *Error) {
	s.noteEnd()
	if e.Unknown && !crossing.IsTurnedAway(e.RetryAfter, e.Also) {
		s.wasLost.Store(true)
	}
	e.Unknown = s.wasLost.Load()
}

// addAddress makes an error name the server that has not answered, because a wrong address can cause any refusal.
func addAddress(e *Error, server string) {
	address, err := url.Parse(server)
	if err != nil { // Dial has refused such an address.
		return
	}
	address.User = nil
	if e.Message != "" {
		e.Message += "; "
	}
	e.Message += "the address is " + address.String()

	// A server denies a path that it does not know, unless the caller is an operator.
	if address.Path != "" && (e.Code == msg.CodeDenied || e.Code == msg.CodeNotFound) {
		e.Message += fmt.Sprintf(": remove its path %s, unless a proxy strips that", address.Path)
	}
}

// connectionError is the function of that name for a request that may cross. Plain requests keep their released codes.
func (o *outgoing) connectionError(err error) *Error {
	if o.crosses && errors.Is(err, http.ErrSchemeMismatch) {
		failure := errorOf(msg.Errorf(msg.CodeUnavailable, "the server does not speak TLS: give it a certificate, or dial it with http://").AsRefusal())
		failure.Unknown = false
		return failure
	}
	return connectionError(err)
}

// inTransit marks an error as one that does not end a request which crosses.
func inTransit(e *Error) *Error {
	e.InTransit = true
	e.Final = false
	return e
}

// translateCrossing is translate for a request that crosses.
func translateCrossing(r Request) (to *call, err error) {
	if err := crossing.Check(string(r.Operation), r.Wait); err != nil {
		return nil, err
	}

	query := url.Values{"remote": {"true"}}
	if start := r.Crossing.Start; start != "" && r.Operation == Cancel {
		query.Set("start", start)
	}
	if place := r.Crossing.Place; place != "" && r.Operation == Start {
		query.Set("place", place)
	}
	if r.Crossing.Restarted && r.Operation == Start {
		query.Set("restart", "true")
	}

	if r.Operation == crossing.Await {
		r.Deadline = time.Time{}
		to, err = form{operations.Await, ofKind("workflow"), (*call).await}.translate(r)
	} else {
		to, err = translate(r)
	}
	if err != nil {
		return nil, err
	}

	to.header.Set(crossing.HeaderLossless, "true")
	if age := r.Crossing.AgeSeconds; age > 0 {
		to.header.Set(crossing.HeaderAge, strconv.FormatUint(uint64(age), 10))
	}
	if r.Crossing.UntilEnd {
		to.header.Set(crossing.HeaderUntilEnd, "true")
	}

	separator := "?"
	if strings.Contains(to.path, "?") {
		separator = "&"
	}
	to.path += separator + query.Encode()
	return to, nil
}

func (to *call) await(r Request) error {
	if r.Wait {
		to.target.Query = url.Values{"wait": {crossing.WaitMax.String()}}
	}
	return to.setBody(r)
}

// decodeCrossing returns the reply or the error in a response. Only a marked one counts, because a gateway may
// answer with any status, and with a body that looks like a result.
func (o *outgoing) decodeCrossing(r *http.Response, body []byte, mark crossing.Outcome) (Reply, *Error) {
	isSuccess := r.StatusCode/100 == 2
	if isSuccess && mark == crossing.Answer {
		return o.call.decode(r.StatusCode, r.Status, Reply{Body: body, ContentType: r.Header.Get("Content-Type")})
	}

	if mark != crossing.Answer && mark != crossing.Refusal {
		o.last.pause = proxied.RetryAfter(r.Header)
	}

	failure := serverError(r.StatusCode, body)
	switch {
	case isSuccess:
	case failure == nil:
		o.last.byProxy = true
		if r.StatusCode/100 != 4 || r.StatusCode == http.StatusTooManyRequests {
			return Reply{}, proxyError(r, body)
		}
	case mark == crossing.Answer:
		o.last.answered = true
		return Reply{}, failure
	case mark == crossing.Refusal, failure.Retryable, failure.Unknown, failure.RetryAfter > 0:
		failure.Message += proxied.LostLogin(r)
		return Reply{}, failure
	}
	return Reply{}, unmarkedError(r, body)
}

// unmarkedError returns the error for a response that a server of this release would have marked.
func unmarkedError(r *http.Response, body []byte) *Error {
	quoted := strings.Join(strings.Fields(fmt.Sprintf("%.200s", body)), " ")
	return errorOf(msg.Errorf(msg.CodeUnavailable, "HTTP %d is not marked as an answer: %s; the server needs Holdfast 0.9.0, and proxies must pass %s",
		r.StatusCode, quoted, crossing.HeaderOutcome))
}
