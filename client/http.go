package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/readerr"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
)

const (
	// waitMax is how long one request may wait on the server for the end of an
	// invocation or run. Proxies close requests that are idle for a minute.
	waitMax = 30 * time.Second

	// answerBytesMax limits the body of an answer. Servers send far less.
	answerBytesMax = clientwire.AnswerBytesMax

	// idleConnectionsMax keeps a connection for each caller of a busy process. With
	// the default of net/http, two, the others would reconnect for each request.
	idleConnectionsMax = 1024
)

// HTTPOption configures [HTTP] and [Dial].
type HTTPOption func(*httpConn)

// RetryFor limits retries without success if the context has no deadline. The default
// is a minute. The time starts again when a server stops that has kept the request for over ten seconds.
func RetryFor(d time.Duration) HTTPOption { return func(c *httpConn) { c.retry.Limit = d } }

// WithHTTPClient sends requests through h, each over HTTP.
func WithHTTPClient(h *http.Client) HTTPOption { return func(c *httpConn) { c.http = h } }

// httpConn sends requests to the HTTP interface of a server, or of the nodes of a cluster.
type httpConn struct {
	servers  servers
	invalid  error // of the address
	http     *http.Client
	login    login.Login
	sessions []*Sessions // see sessionsOf
	retry    retry.Policy

	retriesInTransit bool

	transport *http.Transport // nil: the user has given a client
	fresh     *http.Client    // has a new connection for each request; nil as transport is
	onlyHTTP  bool
	homes     []*peer // for each of the servers; nil: all requests use HTTP
}

var _ Conn = (*httpConn)(nil)

// HTTP returns a connection to the server at an address, such as
// "http://127.0.0.1:7070". It connects on the first request. If the address is not a
// URL, each request fails.
//
// For a cluster, give the addresses of several nodes, with commas between them. The
// connection uses one node, and another when that does not answer or is not ready: callers see a pause.
//
// The server processes each update once, even if the connection has to repeat it: a
// request without an idempotency key carries the number of a session. After a lost
// connection and after temporary errors (unavailable, resource_exhausted), the request
// is repeated with exponential back-off until its context is done or, if that has no
// deadline, for the time of [RetryFor]. A proxy can ask for a longer pause with Retry-After,
// and an overloaded server gets one of at least a second, unless the Deadline of the request ends it.
// An error that is [Error.Final] is not repeated. A redirect that would change the request is an error.
//
// The connection is also an [io.Closer]; Close closes idle connections.
func HTTP(address string, options ...HTTPOption) Conn { return newHTTPConn(address, options) }

func newHTTPConn(address string, options []HTTPOption) *httpConn {
	c := &httpConn{sessions: []*Sessions{NewSessions()}}
	for _, o := range options {
		o(c)
	}
	c.invalid = c.servers.set(c.login.Addresses(strings.Clone(address)))
	c.retry = c.retry.WithDefaults()
	if c.http == nil {
		c.transport = newTransport(c.login.TLS)
		c.http = &http.Client{Transport: c.transport}
		single := newTransport(c.login.TLS)
		single.DisableKeepAlives = true
		c.fresh = c.login.Wrap(&http.Client{Transport: single})
	}
	c.http = c.login.Wrap(c.http)
	return c
}

func newTransport(secure *tls.Config) *http.Transport {
	dialer := &net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dialer.DialContext,
		MaxIdleConnsPerHost: idleConnectionsMax,
		IdleConnTimeout:     90 * time.Second,
		TLSClientConfig:     secure,
		TLSHandshakeTimeout: 5 * time.Second,
	}
}

// Close closes idle connections, and binary ones when their requests have ended.
func (c *httpConn) Close() error {
	for _, p := range c.homes {
		p.close()
	}
	c.http.CloseIdleConnections()
	return nil
}

// Invoke implements Conn.
func (c *httpConn) Invoke(ctx context.Context, r Request) (_ Reply, err error) {
	if !r.Operation.Changes() && r.Operation != WriteStream {
		defer markRead(&err)
	}
	if r.Crossing != nil {
		return c.invokeCrossing(ctx, r)
	}
	if c.invalid != nil {
		return Reply{}, invalid(c.invalid)
	}
	if r.Wait && (r.Operation == Start || r.Operation == Describe) {
		return c.awaitRun(ctx, r)
	}
	if r.Operation == Ask || r.Operation == AskAgain {
		return c.ask(ctx, r)
	}
	return c.invokeOnce(ctx, &r)
}

// MakesFreshErrors implements readerr.Source.
func (c *httpConn) MakesFreshErrors() {}

// ServerAddress lets an attempt tell equal requests to different applications apart.
func (c *httpConn) ServerAddress() string { return strings.Join(c.servers.urls, ",") }

// markRead records that a request without an answer was a read.
func markRead(err *error) {
	if failure, ok := errors.AsType[*Error](*err); ok && failure.Unknown {
		readerr.Set(failure)
	}
}

// invokeOnce translates a request and sends it until it has an answer.
func (c *httpConn) invokeOnce(ctx context.Context, r *Request) (reply Reply, err error) {
	o := outgoing{request: r, trace: Traceparent(ctx)}
	o.does, o.plain = plainCall(r)
	if o.trace != "" {
		o.traceState = Tracestate(ctx)
		o.plain = o.plain && o.traceState == "" // the frame of a call has no field for it
	}
	if r.IdempotencyKey != "" && retry.IsLasting(ctx, r.IdempotencyKey) {
		o.lasting = true
		o.plain = false // the frame of a call cannot say so
	}
	takesIdentity := o.does != msg.OperationPeek
	if !o.plain {
		if o.call, err = translate(*r); err != nil {
			return Reply{}, invalid(err)
		}
		takesIdentity = o.call.effect == operations.Identified
	}
	return c.sendInSession(ctx, &o, takesIdentity && r.IdempotencyKey == "")
}

// sendInSession is send with a session, if the request needs one.
func (c *httpConn) sendInSession(ctx context.Context, o *outgoing, needsSession bool) (Reply, error) {
	if !needsSession {
		reply, _, err := c.send(ctx, o)
		return reply, err
	}
	o.session = c.sessionsOf(o.request).Take()
	reply, known, err := c.send(ctx, o)
	if known {
		o.session.Done()
	} else {
		o.session.Drop()
	}
	return reply, err
}

// sessionsOf returns the pool of sessions for a request.
func (c *httpConn) sessionsOf(r *Request) *Sessions {
	return c.sessions[msg.PartitionOf(msg.Ref{Kind: r.Kind, Key: r.Key}, r.Affinity, len(c.sessions))]
}

// send sends a request until it has a final answer. It reports whether the result of the
// request is known.
func (c *httpConn) send(ctx context.Context, o *outgoing) (reply Reply, known bool, err error) {
	var failure *Error
	known = c.retry.Repeat(ctx, func() (result retry.Result) {
		o.last = attempted{deadline: o.request.Deadline}
		if reply, failure = c.attempt(ctx, o); failure != nil {
			if failure.InTransit && c.retriesInTransit {
				failure.becomeOutage()
			}
			if !o.mayRepeat() && slices.Contains(failure.Also, msg.CodeRecovering) {
				failure.Unknown = false
			}
			result = o.last.result(failure)
			result.Retryable = result.Retryable && (!result.Unknown || o.mayRepeat())
			o.forgetVersion(failure)
		}
		return result
	})
	if failure == nil {
		return reply, true, nil
	}
	if failure.Retryable && c.retry.HasExpired(o.last.result(failure)) {
		failure = errorOf(msg.Errorf(msg.CodeDeadlineExceeded, "the deadline passed while the server was too busy").With(msg.CodeOverloaded))
	}
	temporary := failure.Retryable || failure.Unknown
	failure.Unknown = !known
	if temporary && ctx.Err() != nil && (known || o.mayRepeat()) {
		call := o.overHTTP()
		return reply, known, fmt.Errorf("wait for the answer to %s %s: %w; last attempt: %w", call.method, call.path, ctx.Err(), failure)
	}
	return reply, known, failure
}

// attempt sends the request once.
func (c *httpConn) attempt(ctx context.Context, o *outgoing) (Reply, *Error) {
	base, used := c.servers.current()
	o.last.server = base
	if c.homes == nil {
		return c.attemptHTTP(ctx, o, base, used)
	}
	token, err := c.login.TokenNow(ctx)
	if err != nil {
		o.last.unsent = ctx.Err() != nil
		return Reply{}, connectionError(err)
	}
	if reply, failure, sent := c.attemptFrame(ctx, o, used, token); sent {
		return reply, failure
	}
	return c.attemptHTTP(login.WithToken(ctx, token), o, base, used)
}

// attemptHTTP makes one attempt over HTTP.
func (c *httpConn) attemptHTTP(ctx context.Context, o *outgoing, base string, used uint32) (Reply, *Error) {
	o.last.unsent = o.crosses && ctx.Err() != nil
	if o.mayRepeat() { // otherwise no other server can take the request over
		var end func()
		ctx, end = c.watch(ctx, base)
		defer end()
	}
	response, body, err := c.fetch(ctx, o, o.overHTTP(), base)
	if err == nil && o.call.method == http.MethodHead && hidesError(response) {
		get := *o.call
		get.method = http.MethodGet
		response, body, err = c.fetch(ctx, o, &get, base)
	}
	if failure, ok := err.(*Error); ok { //nolint:errorlint // a wrapped one is of the user's transport or source of tokens
		return Reply{}, failure
	}
	if err != nil {
		o.last.broken = errors.Is(err, errUnready)
		c.servers.useNext(used)
		return Reply{}, o.connectionError(err)
	}
	reply, failure := o.decodeHTTP(response, body)
	if o.last.byProxy && response.StatusCode == http.StatusGatewayTimeout {
		o.call.shortenWait()
	}

	// An operator's command must not wait minutes for one proxy's limit while another address would serve it.
	isAway := response.StatusCode == http.StatusServiceUnavailable || o.last.byProxy && proxied.IsAway(response.StatusCode)
	avoidsLimit := o.call.isCommand && o.last.byProxy && response.StatusCode == http.StatusTooManyRequests
	if isAway || avoidsLimit {
		c.servers.useNext(used)
		if o.away++; o.away%len(c.servers.urls) != 0 {
			o.last.pause = 0 // the next address has not asked for it
		}
	}
	return reply, failure
}

// errorOf returns an error with the properties of its code.
func errorOf(e *msg.Error) *Error {
	return &Error{
		Code: e.Code, Class: uint8(e.Class), Message: e.Message, Detail: e.Detail, Also: e.Also,
		Retryable: e.Retryable(), Unknown: e.Unknown(), InTransit: e.Advice.Refusal,
	}
}

func invalid(err error) *Error {
	if known, ok := errors.AsType[*msg.Error](err); ok && known.Error() == err.Error() {
		return errorOf(msg.Invalid("%s", known.Message)) // without a second code
	}
	return errorOf(msg.Invalid("%v", err))
}

// connectionError returns the error of an attempt without an answer. If dialling has
// failed, the server has not received the request.
func connectionError(err error) *Error {
	if login.IsRejected(err) {
		return errorOf(msg.Errorf(msg.CodeUnauthenticated, "%v", err).AsRefusal())
	}
	e := errorOf(msg.Errorf(msg.CodeUnavailable, "%v", err))
	var operation *net.OpError
	if errors.As(err, &operation) && operation.Op == "dial" {
		e.Unknown = false
	}
	return e
}

// decodeError returns the error in an answer.
func decodeError(status int, text string, body []byte) *Error {
	if e := serverError(status, body); e != nil {
		return e
	}
	return proxyError(&http.Response{StatusCode: status, Status: text}, body)
}
