package livetest

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
)

// Port carries HTTP requests to one handler after another without a socket, so it works in a bubble of testing/synctest.
// A response arrives whole, when its handler has returned. The zero value is closed. It is safe for concurrent use.
type Port struct {
	mu      sync.Mutex
	handler http.Handler // nil while the port is closed
	open    context.Context
	close   func()
}

// Open serves the following requests with a handler.
func (p *Port) Open(handler http.Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handler = handler
	p.open, p.close = context.WithCancel(context.Background())
}

// Close refuses further requests. Those under way lose their responses, as when a process ends.
func (p *Port) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.handler != nil {
		p.handler = nil
		p.close()
	}
}

// Client returns a client that sends all its requests to the port. Their URLs should name localhost.
func (p *Port) Client() *http.Client { return &http.Client{Transport: p} }

// RoundTrip implements http.RoundTripper.
func (p *Port) RoundTrip(sent *http.Request) (*http.Response, error) {
	// The handler gets only the parts of the request that a connection would carry.
	var wire bytes.Buffer
	if err := sent.Write(&wire); err != nil {
		return nil, err
	}
	request, err := http.ReadRequest(bufio.NewReader(&wire))
	if err != nil {
		return nil, err
	}

	p.mu.Lock()
	handler, open := p.handler, p.open
	p.mu.Unlock()
	if handler == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}

	ctx, cancel := context.WithCancel(context.WithValue(open, http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback}))
	defer cancel()
	defer context.AfterFunc(sent.Context(), cancel)()
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, request.WithContext(ctx))

	if err := sent.Context().Err(); err != nil {
		return nil, err
	}
	if open.Err() != nil {
		return nil, io.ErrUnexpectedEOF
	}
	response := recorder.Result()
	response.Request = sent
	return response, nil
}
