package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
)

// This file sends the operations of the table for which a Request has no form. The command line needs them.

// failureBytesMax limits the body of the error that a server or a proxy sends in place of a stream.
const failureBytesMax = 1 << 20

var _ operations.Sender = (*httpConn)(nil)

// Send implements operations.Sender.
func (c *httpConn) Send(ctx context.Context, r operations.Request) ([]byte, error) {
	if c.invalid != nil {
		return nil, invalid(c.invalid)
	}

	// Each request gets a new connection, on which a failure to dial proves that nothing was sent.
	to := &call{method: r.Row.Method, path: r.Target(), body: r.Body, header: http.Header{}, effect: r.Effect(), closes: true, isCommand: true}
	if r.Partial {
		to.header.Set("Holdfast-Partial", "true")
	}

	// A change that cannot be repeated must go to a server that is ready.
	if base, _ := c.servers.current(); to.effect == operations.Unidentified && len(c.servers.urls) > 1 && c.checkReady(ctx, base) != nil {
		c.leave(ctx, base)
	}

	reply, err := c.sendInSession(ctx, &outgoing{request: &Request{Body: r.Body}, call: to}, to.effect == operations.Identified)
	if failure, ok := errors.AsType[*Error](err); ok && to.effect == operations.Reads {
		failure.Unknown = false // a read has no effect that could be in doubt
	}
	return reply.Body, err
}

// Open implements operations.Sender.
func (c *httpConn) Open(ctx context.Context, method, target string) (io.ReadCloser, error) {
	if c.invalid != nil {
		return nil, invalid(c.invalid)
	}
	base, used := c.servers.current()
	body, failure := c.openAt(ctx, &call{method: method, path: target, header: http.Header{}, closes: true}, base)
	if failure != nil {
		c.servers.useNext(used)
		return nil, failure
	}
	return body, nil
}

func (c *httpConn) openAt(ctx context.Context, to *call, base string) (io.ReadCloser, *Error) {
	request, err := to.request(ctx, base)
	if err != nil {
		return nil, invalid(err)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, connectionError(err)
	}
	if proxied.IsSuccess(response) {
		return response.Body, nil
	}

	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, failureBytesMax)) // without a whole body, the status is the error
	failure := serverError(response.StatusCode, body)
	if failure == nil {
		return nil, proxyError(response, body)
	}
	failure.Message += proxied.LostLogin(response)
	return nil, failure
}

// withEnvelope returns the body of an error about deployments in the form that the other errors have.
func (to *call) withEnvelope(r *http.Response, body []byte) []byte {
	if proxied.IsSuccess(r) || !strings.HasPrefix(to.path, operations.DeploymentsPath) {
		return body
	}
	if wrapped := fmt.Appendf(nil, `{"error":%s}`, body); serverError(r.StatusCode, wrapped) != nil {
		return wrapped
	}
	return body
}
