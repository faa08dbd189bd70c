package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// outgoing is a request on its way, in the form of a frame or of HTTP.
type outgoing struct {
	request    *Request
	trace      string
	traceState string
	session    *Session      // nil: it has none
	call       *call         // nil: it is a plain call, and no attempt has needed HTTP
	plain      bool          // it fits into the frame of a call
	crosses    bool          // it goes to another application; see package crossing
	does       msg.Operation // of a plain call
	lasting    bool          // see retry.IsLasting
	last       attempted
	away       int // attempts over HTTP whose answer was that the server is away
}

// plainCall reports whether a request is valid and fits into the frame of a call.
func plainCall(r *Request) (does msg.Operation, ok bool) {
	switch {
	case r.Operation == Submit, r.Operation == Call && r.OneWay:
		does = msg.OperationSubmit
	case r.Operation == Peek:
		does = msg.OperationPeek
	case r.Operation != Call:
		return 0, false
	}
	return does, r.Namespace == "" && r.Delay == 0 && r.NotBefore.IsZero() && r.Deadline.IsZero() && len(r.Header) == 0 && r.Reason == "" && !r.Exact &&
		checkSegment("kind", r.Kind) == nil && checkSegment("handler", r.Handler) == nil && CheckKey(r.Key) == nil && plainText(r.IdempotencyKey)
}

// mayRepeat reports whether the request may be sent again although it may have had its effect.
func (o *outgoing) mayRepeat() bool { return o.call == nil || o.call.effect != operations.Unidentified }

// overHTTP returns the request in the form of HTTP.
func (o *outgoing) overHTTP() *call {
	if o.call == nil {
		o.call, _ = translate(*o.request) // plainCall has checked it
	}
	if o.trace != "" && o.call.header["Traceparent"] == nil {
		o.call.header.Set("Traceparent", o.trace)
		if o.traceState != "" {
			o.call.header.Set("Tracestate", o.traceState)
		}
	}
	if o.session != nil && o.call.header["Holdfast-Session"] == nil {
		o.call.header.Set("Holdfast-Session", o.session.String())
	}
	if o.lasting {
		o.call.header.Set("Holdfast-Lasting", "true")
	}
	return o.call
}

// setFrame sets the frame of one attempt.
func (o *outgoing) setFrame(f *clientwire.Request) {
	if r := o.request; o.plain {
		f.Kind = clientwire.KindCall
		f.Operation = o.does
		f.Target = msg.Ref{Kind: r.Kind, Key: r.Key}
		f.Handler = r.Handler
		f.Traceparent = o.trace
		f.Identity.IdempotencyKey = r.IdempotencyKey
		f.Payload.Body = r.Body
		if len(r.Body) > 0 && r.ContentType != contentTypeJSON {
			f.Payload.ContentType = r.ContentType
		}
		if o.session != nil {
			f.Identity.Session, f.Identity.SessionNumber = o.session.ID, o.session.Number
		}
		return
	}

	to := o.overHTTP()
	header := to.headerNow()
	f.Kind = clientwire.KindExchange
	f.Method = to.method
	f.Path = to.path
	f.Payload.Body = to.body
	f.Headers = make([]msg.Header, 0, len(header))
	for name, values := range header {
		f.Headers = append(f.Headers, msg.Header{Name: name, Value: values[0]})
	}
}

// attemptFrame sends a request once on a binary connection. It reports false if it has sent nothing
// that a server will process.
func (c *httpConn) attemptFrame(ctx context.Context, o *outgoing, used uint32, token string) (_ Reply, _ *Error, sent bool) {
	var frame clientwire.Request
	o.setFrame(&frame)
	if !frame.Fits() || ctx.Err() != nil {
		return Reply{}, nil, false //nolint:nilerr // the attempt over HTTP reports the end of the context
	}

	home := c.homes[int(used)%len(c.homes)].await(ctx, token)
	if home == nil {
		return Reply{}, nil, false
	}
	l := home.route(o.request, token)
	answer, err := l.exchange(ctx, &frame)
	if errors.Is(err, errUnsent) && l != home {
		// Nothing has reached the owner, so the request can still go to the home server.
		l = home
		answer, err = l.exchange(ctx, &frame)
	}
	if errors.Is(err, errUnsent) || errors.Is(err, errDeclined) {
		return Reply{}, nil, false
	}

	if (err != nil && ctx.Err() == nil) || answer.Status == http.StatusServiceUnavailable { // it is gone, or stopping
		if l == home {
			c.servers.useNext(used)
		} else {
			l.peer.avoid()
		}
	}

	if err != nil {
		o.last.broken = true
		return Reply{}, connectionError(err), true
	}
	reply, failure := o.decode(&answer)
	return reply, failure, true
}

// route returns the connection to the owner of a request's target if there is one, or else l.
func (l *link) route(r *Request, token string) *link {
	l.use()
	if owner := l.owners.Load().of(msg.Ref{Kind: r.Kind, Key: r.Key}, r.Affinity); owner != nil {
		if direct, _ := owner.ready(token); direct != nil {
			direct.use()
			return direct
		}
	}
	return l
}

// avoid sends the requests for an owner through the server of the user's address for a while.
func (p *peer) avoid() {
	p.mu.Lock()
	p.earliest = time.Now().Add(pauseShort)
	p.mu.Unlock()
	p.close()
}

// decode returns the reply or the error in a frame.
func (o *outgoing) decode(a *clientwire.Answer) (Reply, *Error) {
	reply := Reply{Body: a.Payload.Body, ContentType: a.Payload.ContentType}
	switch {
	case o.plain && a.Status == http.StatusOK:
		return reply, nil
	case o.plain && a.Status == http.StatusAccepted:
		return (&call{operation: Submit, method: http.MethodPost}).decodeBody(reply)
	}

	status := ""
	if a.Status >= http.StatusMultipleChoices {
		status = fmt.Sprint(a.Status, " ", http.StatusText(a.Status))
	}
	if o.crosses {
		header := http.Header{"Content-Type": {reply.ContentType}}
		return o.decodeCrossing(&http.Response{StatusCode: a.Status, Status: status, Header: header}, reply.Body, a.Outcome)
	}

	reply, failure := o.overHTTP().decode(a.Status, status, reply)
	if failure != nil {
		failure.InTransit = a.Outcome == crossing.Refusal
	}
	return reply, failure
}
