package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/redact"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// readTimeout limits a read. The console must show an error where a request would hang.
const readTimeout = 20 * time.Second

// problem is an error with an HTTP status.
type problem struct {
	Status  int    `json:"-"`
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
	RunPage string `json:"-"` // of the run that has replaced the one that a request has named

	isUnknown   bool // the request may have taken effect
	isRetryable bool // the server has stored no answer for its idempotency key
}

func (p *problem) Error() string { return p.Message }

func refuse(status int, format string, args ...any) error {
	return &problem{Status: status, Message: fmt.Sprintf(format, args...)}
}

// problemOf returns nil for nil.
func problemOf(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok || err == nil {
		return p
	}
	return &problem{Status: http.StatusInternalServerError, Message: err.Error()}
}

func hasStatus(err error, status int) bool { return err != nil && problemOf(err).Status == status }

// isRefusal reports whether the user lacks a login or a right.
func isRefusal(err error) bool {
	return hasStatus(err, http.StatusUnauthorized) || hasStatus(err, http.StatusForbidden)
}

// optional drops the error that something does not exist.
func optional(err error) error {
	if hasStatus(err, http.StatusNotFound) {
		return nil
	}
	return err
}

// api calls the HTTP interface in this process, on behalf of a browser.
type api struct {
	handler       http.Handler
	browser       *http.Request
	authorization string
	complete      bool                      // an answer must cover all log groups
	asJSON        bool                      // the browser has asked for the data of a page, with whole values
	unavailable   []answer.UnavailableGroup // that the answers so far have left out, in order
}

func newAPI(handler http.Handler, browser *http.Request) *api {
	return &api{handler: handler, browser: browser, authorization: authorizationOf(browser)}
}

// call is a request to the HTTP interface.
type call struct {
	method  string
	address string
	body    []byte
	header  http.Header
}

func post(address string, body []byte) call {
	return call{method: http.MethodPost, address: address, body: body}
}

// get decodes the answer to a GET request, and notes the log groups that it leaves out.
func (a *api) get(address string, into any) error { return a.getWithin(readTimeout, address, into) }

// getWithin is get with another time limit.
func (a *api) getWithin(limit time.Duration, address string, into any) error {
	c := call{method: http.MethodGet, address: address, header: http.Header{"Holdfast-Partial": {strconv.FormatBool(!a.complete)}}}
	return a.readWithin(limit, c, &covered{a, into})
}

// covered decodes an answer and its answer.Coverage.
type covered struct {
	api  *api
	into any
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *covered) UnmarshalJSON(body []byte) error {
	var coverage answer.Coverage
	if err := json.Unmarshal(body, &coverage); err != nil {
		return err
	}
	all := append(coverage.Unavailable, c.api.unavailable...)
	sorting.Slice(all, func(a, b answer.UnavailableGroup) int { return a.Group - b.Group })
	c.api.unavailable = slices.CompactFunc(all, func(a, b answer.UnavailableGroup) bool { return a.Group == b.Group })
	return json.Unmarshal(body, c.into)
}

// ifAvailable drops the error that something does not exist, or is in a log group that the page
// names as unavailable.
func (a *api) ifAvailable(err error) error {
	if len(a.unavailable) > 0 && hasStatus(err, http.StatusServiceUnavailable) {
		return nil
	}
	return optional(err)
}

// read decodes the answer to a request that changes nothing.
func (a *api) read(c call, into any) error { return a.readWithin(readTimeout, c, into) }

func (a *api) readWithin(limit time.Duration, c call, into any) error {
	ctx, cancel := context.WithTimeout(a.browser.Context(), limit)
	defer cancel()
	body, err := a.send(ctx, c)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) && len(a.unavailable) == 0 && limit == readTimeout {
		p := *problemOf(err)
		p.Message += fmt.Sprintf(" (after %v; the command line can wait longer for a list or query that reads millions of rows)", readTimeout)
		return &p
	}
	if err != nil || len(body) == 0 {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("decode the answer of %s: %w", c.address, err)
	}
	return nil
}

// send returns the body of an answer, or its error as a *problem.
func (a *api) send(ctx context.Context, c call) ([]byte, error) {
	var body bytes.Buffer
	status, err := a.serve(ctx, c, &body)
	if err != nil || status < http.StatusBadRequest {
		return body.Bytes(), err
	}
	var failure answer.Failure
	if json.Unmarshal(body.Bytes(), &failure) != nil {
		return nil, refuse(status, "%s", &body)
	}
	cause := &msg.Error{Code: failure.Error.Code, Advice: msg.Advice{Final: failure.Final}}
	return nil, &problem{Status: status, Code: cause.Code, Message: failure.Error.Message, isUnknown: cause.Unknown(), isRetryable: cause.Retryable()}
}

// serve writes the body of an answer while it is made.
func (a *api) serve(ctx context.Context, c call, body io.Writer) (status int, err error) {
	r, err := http.NewRequestWithContext(ctx, c.method, c.address, bytes.NewReader(c.body))
	if err != nil {
		return 0, err
	}
	r.Host, r.RemoteAddr, r.TLS, r.RequestURI = a.browser.Host, a.browser.RemoteAddr, a.browser.TLS, c.address
	r.Header = http.Header{"Holdfast-Via": {"console"}, "Holdfast-Exact": {"true"}, "Content-Type": {"application/json"}}
	maps.Copy(r.Header, c.header)
	if !a.asJSON {
		r.Header.Set(redact.HeaderBrief, "true") // a page shows only the beginning of a large value
	}
	if a.authorization != "" {
		r.Header.Set("Authorization", a.authorization)
	}
	w := &response{Writer: body, header: http.Header{}, status: http.StatusOK}
	a.handler.ServeHTTP(w, r)
	return w.status, nil
}

type response struct {
	io.Writer
	header http.Header
	status int
}

var _ http.ResponseWriter = (*response)(nil)

// Header implements http.ResponseWriter.
func (r *response) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) { r.status = status }

// Flush implements http.Flusher.
func (r *response) Flush() {}
