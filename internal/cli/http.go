package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// answerBytesMax is more than a server puts into a page: 16 MiB of inputs and one of
	// the largest inputs, in base64.
	answerBytesMax = 256 << 20
	// failureBytesMax limits the body of an error.
	failureBytesMax = 1 << 20
)

// httpRequest is a request for which package client has no operation.
type httpRequest struct {
	method, path string
	body         []byte
	repeatable   bool   // two requests have the same effect as one
	partial      bool   // the answer may leave out unavailable log groups
	advice       string // for a target that does not exist

	pause time.Duration // that a proxy has asked for in the last attempt
}

// advisedError is an error with advice for the user.
type advisedError struct {
	error
	advice string
}

func (e *advisedError) Unwrap() error { return e.error }

// sendHTTP sends a request and returns the body of the answer. It retries while the
// server is unreachable. After that, it retries only a repeatable request: a second skip,
// for example, would skip another input.
func (c *commands) sendHTTP(ctx context.Context, r httpRequest) (body []byte, err error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	policy := retry.Policy{Limit: retryFor}.WithDefaults()
	var failed *client.Error
	var result retry.Result
	servers := readiness.ReadyFirst(ctx, c.http, c.server)
	attempts := 0
	policy.Repeat(ctx, func() retry.Result {
		body, err = r.attempt(ctx, c.http, strings.TrimSpace(servers[0]))
		servers = append(servers[1:], servers[0])
		if !errors.As(err, &failed) {
			return retry.Result{}
		}
		failed.Unknown = failed.Unknown && !r.repeatable
		result.Retryable = failed.Retryable && !failed.Unknown
		result.Pause = 0
		if attempts++; attempts%len(servers) == 0 { // each address was tried
			result.Pause = r.pause
		}
		return result
	})
	switch {
	case !errors.As(err, &failed):
		return body, err
	case result.Retryable && ctx.Err() != nil:
		return nil, fmt.Errorf("wait for the answer to %s %s: %w; last attempt: %w", r.method, r.path, ctx.Err(), failed)
	}
	return nil, r.advise(failed)
}

// advise adds the advice of the request to an error about its target.
func (r *httpRequest) advise(failed *client.Error) error {
	if r.advice != "" && (failed.Code == msg.CodeNotFound || failed.Code == msg.CodeInvalidArgument) {
		return &advisedError{failed, r.advice}
	}
	return failed
}

// attempt sends the request once.
func (r *httpRequest) attempt(ctx context.Context, through *http.Client, server string) ([]byte, error) {
	stream, err := r.open(ctx, through, server)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	body, err := io.ReadAll(io.LimitReader(stream, answerBytesMax))
	if err != nil {
		return nil, fmt.Errorf("read the answer to %s %s: %w", r.method, r.path, err)
	}
	return body, nil
}

// open sends the request once, and returns the body of a successful answer.
func (r *httpRequest) open(ctx context.Context, through *http.Client, server string) (io.ReadCloser, error) {
	if !strings.Contains(server, "://") {
		server = "http://" + server
	}
	request, err := http.NewRequestWithContext(ctx, r.method, strings.TrimRight(server, "/")+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, &client.Error{Code: msg.CodeInvalidArgument, Message: excerpt.Of(err.Error())}
	}
	if r.partial {
		request.Header.Set("Holdfast-Partial", "true")
	}
	request.Close = true // on a new connection, a failure to dial proves that nothing was sent
	r.pause = 0
	response, err := through.Do(request)
	if login.IsRejected(err) {
		return nil, &client.Error{Code: msg.CodeUnauthenticated, Message: excerpt.Of(err.Error())}
	}
	if err != nil {
		var operation *net.OpError
		dialling := errors.As(err, &operation) && operation.Op == "dial"
		return nil, &client.Error{Code: msg.CodeUnavailable, Message: excerpt.Of(err.Error()), Retryable: true, Unknown: !dialling}
	}
	if !proxied.IsSuccess(response) {
		defer response.Body.Close()
		return nil, r.failureOf(response)
	}
	return response.Body, nil
}

// failureOf returns the error in an answer of a server or of a proxy.
func (r *httpRequest) failureOf(response *http.Response) error {
	var failure answer.Failure
	body, err := io.ReadAll(io.LimitReader(response.Body, failureBytesMax))
	if err == nil {
		err = json.Unmarshal(body, &failure)
	}
	if err == nil && failure.Error.Code == "" && strings.HasPrefix(r.path, "/deployments") { // these errors have no envelope
		err = json.Unmarshal(body, &failure.Error)
	}
	failed := &client.Error{Code: failure.Error.Code, Message: failure.Error.Message + proxied.LostLogin(response), Also: failure.Error.Also}
	if err != nil || failed.Code == "" {
		failed = &client.Error{Code: msg.CodeFailed, Message: proxied.Describe(response, body)}
		r.pause = proxied.RetryAfter(response.Header)
		switch {
		case proxied.IsAway(response.StatusCode):
			failed.Code = msg.CodeUnavailable
		case response.StatusCode == http.StatusTooManyRequests:
			failed.Code = msg.CodeResourceExhausted
		}
	}
	failed.Retryable = failed.Code == msg.CodeUnavailable || failed.Code == msg.CodeResourceExhausted
	failed.Unknown = failed.Code == msg.CodeUnavailable
	return failed
}
