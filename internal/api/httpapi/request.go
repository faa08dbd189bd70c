package httpapi

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// Names of headers in canonical form.
const (
	headerContentType    = "Content-Type"
	headerIdempotencyKey = "Idempotency-Key"
	headerSession        = "Holdfast-Session"
	headerRequestTimeout = "Request-Timeout"
	headerTraceparent    = "Traceparent"
	headerExact          = "Holdfast-Exact"
	headerLasting        = "Holdfast-Lasting"
	headerPartial        = "Holdfast-Partial"
	headerReason         = "Holdfast-Reason"
	headerPrefix         = "X-Holdfast-Header-"
)

// onKey returns the function of a route that needs only the kind and the key in its path.
func onKey(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		p := c.request(operation)
		return c.exchange(&p)
	}
}

// request returns a request for the kind and the key in the path.
func (c *call) request(operation client.Operation) translate.Parsed {
	return translate.Parsed{Request: client.Request{Operation: operation, Kind: c.path.text(0), Key: c.path.text(1)}}
}

// exchange is ask that writes the answer.
func (c *call) exchange(p *translate.Parsed) (any, *msg.Error) {
	result, err := c.ask(p)
	if err != nil {
		return nil, err
	}
	return written(writeAnswer(c.w, c.route.gives.status, &result)), nil
}

// ask completes a request, and sends it to the node.
func (c *call) ask(p *translate.Parsed) (translate.Result, *msg.Error) {
	if err := c.complete(p); err != nil {
		return translate.Result{}, err
	}
	if c.values != nil && c.isRemote() {
		p.Remote = true
	}
	return translate.Exchange(c.r.Context(), c.door, p, c.now)
}

// complete adds the headers to a request, and the body if the route takes one.
func (c *call) complete(p *translate.Parsed) *msg.Error {
	if c.route.body == nil {
		return c.parse(p)
	}
	err := c.readHeader(c.r, p)
	if err == nil {
		p.Body, err = c.readBody()
	}
	return err
}

// parse adds the headers to a request without a body.
func (c *call) parse(p *translate.Parsed) *msg.Error {
	err := c.readHeader(c.r, p)
	p.ContentType = ""
	return err
}

// timed returns the function of a route that ends at the deadline in the headers.
func timed(serve func(context.Context, call) (any, *msg.Error)) serveFunc {
	return func(c call) (any, *msg.Error) {
		var p translate.Parsed
		if err := c.parse(&p); err != nil {
			return nil, err
		}
		if p.Deadline.IsZero() {
			return serve(c.r.Context(), c)
		}
		ctx, cancel := context.WithTimeout(c.r.Context(), p.Deadline.Sub(c.now()))
		defer cancel()
		return serve(ctx, c)
	}
}

// readHeader sets the fields of a request from its caller and headers. One loop over the
// headers is faster than one lookup for each name.
func (h *Handler) readHeader(r *http.Request, asked *translate.Parsed) (err *msg.Error) {
	asked.Caller = callerName(r)
	if h.door != nil {
		asked.ExactFor = h.door.Describe().TakesMessage // as protobuf's own parsers do, unless the header decides
	}
	for name, values := range r.Header {
		switch name {
		case headerContentType:
			asked.ContentType = values[0]
		case headerTraceparent:
			if isTraceparent(values[0]) {
				asked.Traceparent = tracecontext.Join(values[0], strings.Join(r.Header["Tracestate"], ","))
			}
		case headerIdempotencyKey:
			asked.IdempotencyKey, err = idempotencyKey(values)
		case headerSession:
			asked.Session, asked.SessionNumber, err = session(values[0])
		case headerRequestTimeout:
			asked.Deadline, err = deadline(values[0], h.now())
		case headerReason:
			asked.Reason = reasonOf(values[0])
		case crossing.HeaderAge:
			asked.AgeSeconds, err = ageOf(values[0])
		case crossing.HeaderUntilEnd:
			asked.UntilEnd, err = booleanHeader(name, values)
		case headerLasting:
			asked.Lasting, err = booleanHeader(name, values)
		case headerExact:
			asked.Exact, err = booleanHeader(name, values)
			asked.ExactFor = nil
		case crossing.HeaderLossless:
			asked.Lossless, err = booleanHeader(name, values)
		default:
			addHeader(&asked.Request, name, values)
		}
		if err != nil {
			return err
		}
	}
	if asked.IdempotencyKey != "" && !asked.Session.IsZero() {
		return msg.Invalid("%s and %s exclude each other", headerIdempotencyKey, headerSession)
	}
	return nil
}

// reasonOf decodes a reason. One that is not percent-encoded stays as it is, as in the audit log.
func reasonOf(value string) string {
	if reason, err := url.PathUnescape(value); err == nil {
		return reason
	}
	return value
}

func booleanHeader(name string, values []string) (bool, *msg.Error) {
	if len(values) != 1 {
		return false, msg.Invalid("%s has %d values, want one", name, len(values))
	}
	if values[0] != "true" && values[0] != "false" {
		return false, msg.Invalid("%s is %.100q, want true or false", name, values[0])
	}
	return values[0] == "true", nil
}

// addHeader adds a header for the handler, if it is one.
func addHeader(asked *client.Request, name string, values []string) {
	name, ok := strings.CutPrefix(name, headerPrefix)
	if !ok || name == "" {
		return
	}
	if asked.Header == nil {
		asked.Header = map[string]string{}
	}
	asked.Header[name] = strings.TrimSpace(strings.Join(values, ", "))
}

// isTraceparent reports whether the text has the form of W3C Trace Context, section
// 3.2. Servers ignore other values.
func isTraceparent(text string) bool {
	const length = len("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	if len(text) < length || text[2] != '-' || text[35] != '-' || text[52] != '-' {
		return false
	}
	return len(text) == length || len(text) <= 4*length && text[length] == '-'
}

func idempotencyKey(values []string) (string, *msg.Error) {
	if len(values) != 1 || values[0] == "" {
		return "", msg.Invalid("%s has no value, or several: want one", headerIdempotencyKey)
	}
	return values[0], nil
}

// session parses 32 hexadecimal digits, a hyphen and a number from 1.
func session(value string) (id msg.SessionID, number uint64, err *msg.Error) {
	text, count, _ := strings.Cut(value, "-")
	number, parseErr := strconv.ParseUint(count, 10, 64)
	if len(text) != hex.EncodedLen(len(id)) || parseErr != nil || number == 0 {
		return id, 0, invalidSession(value)
	}
	if _, decodeErr := hex.Decode(id[:], []byte(text)); decodeErr != nil || id.IsZero() {
		return id, 0, invalidSession(value)
	}
	return id, number, nil
}

func invalidSession(text string) *msg.Error {
	return msg.Invalid("%s is %.100q, want 32 hexadecimal digits that are not all zero, a hyphen and a number from 1", headerSession, text)
}

func deadline(value string, now time.Time) (at time.Time, err *msg.Error) {
	timeout, ok := duration(value)
	if !ok || timeout <= 0 {
		return at, msg.Invalid("%s is %.100q, want a duration above zero such as 500ms, or seconds", headerRequestTimeout, value)
	}
	if timeout < time.Microsecond { // the client's deadline has passed, also for a partition whose clock is behind
		timeout = -time.Hour
	}
	return now.Add(timeout), nil
}

// duration parses a duration or a number of seconds.
func duration(text string) (time.Duration, bool) {
	d, err := spelling.DurationOrSeconds(text)
	return d, err == nil
}

// mayBeEmpty has the parameters whose empty value means the default. Others need a value: an
// empty filter of a bulk action, for example, would select everything.
var mayBeEmpty = []string{"after", "limit", "status", "on_conflict", "journal"}

// checkQuery refuses unknown parameters: otherwise a misspelt
// ?delay= would be ignored. Each parameter has one value.
func (c *call) checkQuery(mayBeEmpty, known []string) *msg.Error {
	if c.malformed != nil {
		return msg.Invalid("the query is malformed: %v", c.malformed)
	}
	for name, list := range c.values {
		if !slices.Contains(known, name) {
			if len(known) == 0 {
				return msg.Invalid("unknown parameter %.100q: %s takes no parameters", name, c.r.URL.Path)
			}
			return msg.Invalid("unknown parameter %.100q: %s takes only %s%s", name, c.r.URL.Path, strings.Join(known, ", "), spelling.Suggest(name, known))
		}
		if len(list) > 1 {
			return msg.Invalid("the query has ?%.100s= %d times, want one value", name, len(list))
		}
		if list[0] == "" && !slices.Contains(mayBeEmpty, name) {
			return msg.Invalid("?%s= has no value", name)
		}
	}
	return nil
}

// boolean parses a truth value. The default is false.
func boolean(values url.Values, name string) (bool, *msg.Error) {
	if !values.Has(name) {
		return false, nil
	}
	value, err := spelling.Bool(values.Get(name))
	if err != nil {
		return false, queryError(name, values.Get(name), "%v", err)
	}
	return value, nil
}

// readBody returns the whole body.
func (c *call) readBody() ([]byte, *msg.Error) { return c.readUpTo(c.bodyBytesMax) }

// readUpTo is readBody with another limit.
func (c *call) readUpTo(bytesMax int64) ([]byte, *msg.Error) {
	body, err := web.ReadBody(c.w, c.r, bytesMax)
	if err == nil {
		return body, nil
	}
	if large := (*web.TooLargeError)(nil); errors.As(err, &large) {
		return nil, msg.Errorf(msg.CodePayloadTooLarge, "%v", err)
	}
	if errors.Is(err, web.ErrNoRoom) {
		return nil, msg.NoMemoryForBody()
	}
	if c.isRemote() { // The connection has failed, and the input may be fine.
		return nil, msg.Errorf(msg.CodeUnavailable, "read the body: %v", err)
	}
	return nil, msg.Invalid("read the body: %v", err)
}

// readJSON returns the whole body, which is JSON.
func (c *call) readJSON() ([]byte, *msg.Error) {
	body, err := c.readBody()
	if err != nil {
		return nil, err
	}
	input, err := translate.Input("", body)
	return input.Body, err
}
