package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

const (
	// attemptMax is the time for one object: 8 MiB at 30 kB/s.
	attemptMax = 5 * time.Minute
	// firstAnswerMax limits the retries for an endpoint that has never answered, because it may be misspelt.
	firstAnswerMax = 5 * time.Second
)

// retries repeats operations. The library's own retries end within seconds, and do not cover
// conflicts or answers that break off. It is also the transport, to learn that the endpoint exists.
type retries struct {
	transport http.RoundTripper
	answered  atomic.Bool
	quiet     bool // log no repetition
}

var _ http.RoundTripper = (*retries)(nil)

// RoundTrip implements http.RoundTripper.
func (r *retries) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.ContentLength > 0 { // after an early answer, the library rewinds a body that the transport still reads
		content := make([]byte, request.ContentLength)
		_, err := io.ReadFull(request.Body, content)
		if err = errors.Join(err, request.Body.Close()); err != nil {
			return nil, err
		}
		request = request.Clone(request.Context())
		request.Body = io.NopCloser(bytes.NewReader(content))
	}
	response, err := r.transport.RoundTrip(request)
	if err == nil {
		r.answered.Store(true)
	}
	return response, err
}

// repeat returns the error of the last attempt.
func (r *retries) repeat(ctx context.Context, operation string, attempt func(context.Context) error) (err error) {
	policy, warned := retry.Policy{}.WithDefaults(), r.quiet
	began := time.Now()
	policy.Repeat(ctx, func() retry.Result {
		limited, cancel := context.WithTimeout(ctx, attemptMax)
		defer cancel()
		err = attempt(limited)
		again := err != nil && ctx.Err() == nil && mayPass(err) && (r.answered.Load() || time.Since(began) < firstAnswerMax)
		if again && !warned {
			warned = true
			slog.Warn("a request to S3 has failed and is repeated", "request", operation, "error", err)
		}
		return retry.Result{Retryable: again}
	})
	return err
}

// mayPass reports whether an error is not the server's final answer.
func mayPass(err error) bool {
	answer := minio.ToErrorResponse(err)
	switch answer.Code {
	case "RequestTimeout", "IncompleteBody", "BadDigest", "Throttling", "ThrottlingException", "RequestThrottled", "RequestLimitExceeded", "SlowDown":
		return true
	}
	switch answer.StatusCode {
	case 0, http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests: // 0: there is no complete answer
		return true
	}
	return answer.StatusCode >= http.StatusInternalServerError && answer.StatusCode != http.StatusNotImplemented
}
