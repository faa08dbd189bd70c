package client

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptrace"
	"time"
)

const (
	// doubtAfter is the silence after which a connection of HTTP may be dead, as for a binary one.
	doubtAfter = silentAfter + healthMax
	// uploadBytes is the part of a request's body that adds a second to that time: a link of 2 Mbit/s.
	uploadBytes = 256 << 10
)

// errDoubt ends a request whose connection may be dead.
var errDoubt = errors.New("the connection is silent")

// fetch returns the answer to a call, with its body. HTTP/1.1 has no pings, so a dead connection looks like a
// slow handler. After a silence, fetch sends the call once more, on a new connection, and waits there.
func (c *httpConn) fetch(ctx context.Context, o *outgoing, to *call, base string) (*http.Response, []byte, error) {
	if c.fresh == nil || !o.mayRepeat() {
		return to.fetch(ctx, c.http, base, func() {})
	}

	// The timer does not run yet. A reused connection starts it, because that may have died while it was idle.
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(math.MaxInt64, func() { cancel(errDoubt) })
	defer timer.Stop()
	patience := patienceFor(o.request)
	trace := &httptrace.ClientTrace{GotConn: func(conn httptrace.GotConnInfo) {
		if conn.Reused {
			timer.Reset(patience)
		}
	}}
	response, body, err := to.fetch(httptrace.WithClientTrace(watched, trace), c.http, base, func() { timer.Reset(doubtAfter) })
	if err == nil || !errors.Is(context.Cause(watched), errDoubt) {
		return response, body, err
	}

	o.last.abandoned = true
	began := time.Now()
	response, body, err = to.fetch(ctx, c.fresh, base, func() {})
	if time.Since(began) < patience { // the handler was not slow, so the other connections may be dead, too
		c.transport.CloseIdleConnections()
	}
	return response, body, err
}

// patienceFor returns the time in which the answer to a request usually begins.
func patienceFor(r *Request) time.Duration {
	patience := doubtAfter + time.Duration(len(r.Body)/uploadBytes)*time.Second
	if r.Wait || r.Operation == Next || r.Operation == NextOfRun || r.Operation == NextProgress || r.Operation == SQL {
		patience += waitMax
	}
	return patience
}

// fetch sends the call once. It calls reading before each read of the answer's body.
func (to *call) fetch(ctx context.Context, through *http.Client, base string, reading func()) (*http.Response, []byte, error) {
	request, err := to.request(ctx, base)
	if err != nil {
		return nil, nil, invalid(err)
	}
	response, err := through.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(watchedBody{response.Body, reading}, answerBytesMax+1))
	if cause := context.Cause(ctx); errors.Is(cause, errDoubt) || errors.Is(cause, errSilent) || errors.Is(cause, errUnready) {
		return nil, nil, cause // the server may have answered the end of the connection, and not the call
	}
	return response, body, err
}

type watchedBody struct {
	body    io.Reader
	reading func()
}

func (w watchedBody) Read(b []byte) (int, error) {
	w.reading()
	return w.body.Read(b)
}
