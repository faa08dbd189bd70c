package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const contentTypeJSON = "application/json"

// call is a request of the HTTP interface.
type call struct {
	operation Operation
	method    string
	path      string // escaped, with its query
	body      []byte
	header    http.Header
	effect    operations.Effect
	deadline  time.Time // of the request; zero means none
	closes    bool      // its connection is not used again
	isCommand bool      // it comes from the command line

	target operations.Request // from which translate makes the method and the path
}

// translate returns the HTTP form of a request. It contains the deadline of the request,
// but not that of the context, which ends only the waiting.
func translate(r Request) (*call, error) {
	if r.OneWay && r.Operation == Call {
		r.Operation = Submit
	}
	if r.Namespace != "" && r.Operation != Result {
		return nil, errors.New("namespaces are reserved: leave Request.Namespace empty")
	}
	f, ok := forms[r.Operation]
	if !ok {
		return nil, fmt.Errorf("unknown operation %q", r.Operation)
	}
	return f.translate(r)
}

func (f form) translate(r Request) (*call, error) {
	segments, err := f.segments(r)
	if err != nil {
		return nil, err
	}
	to := &call{operation: r.Operation, header: http.Header{}, effect: f.row.Effect, deadline: r.Deadline, target: f.row.At(segments...)}
	if err := f.complete(to, r); err != nil {
		return nil, err
	}
	to.method, to.path = to.target.Row.Method, to.target.Target()
	return to, nil
}

func (to *call) result(r Request) error {
	to.target.Query = waitParameters(r)
	return nil
}

// waitParameters returns the parameters of a request that may wait for an end.
func waitParameters(r Request) url.Values {
	query := url.Values{}
	if r.Wait {
		query.Set("wait", waitMax.String())
	}
	return query
}

// setPageParameters sets the parameters that choose a page of a list.
func setPageParameters(r Request, query url.Values) {
	if r.Limit > 0 {
		query.Set("limit", strconv.Itoa(r.Limit))
	}
	if r.After != "" {
		query.Set("after", r.After)
	}
}

func (to *call) list(r Request) error {
	to.target.Query = url.Values{}
	setPageParameters(r, to.target.Query)
	return nil
}

// run completes a request for a handler.
func (to *call) run(r Request) error {
	query := delayParameters(r)
	switch {
	case r.Operation == Submit:
		to.target.Query = query
	case len(query) > 0:
		return errors.New("a call cannot be delayed: use Submit")
	case r.Operation == Peek:
		to.target.Query, to.effect = url.Values{"peek": {"true"}}, operations.Reads
	}
	return to.setBody(r)
}

// delayParameters returns the parameters of a delayed request.
func delayParameters(r Request) url.Values {
	query := url.Values{}
	if r.Delay != 0 {
		query.Set("delay", r.Delay.String())
	} else if !r.NotBefore.IsZero() {
		query.Set("at", r.NotBefore.UTC().Format(time.RFC3339Nano))
	}
	return query
}

// setBody sets the body and the headers.
func (to *call) setBody(r Request) error {
	to.body = r.Body
	if len(r.Body) > 0 {
		contentType := r.ContentType
		if contentType == "" {
			contentType = contentTypeJSON
		}
		to.header.Set("Content-Type", contentType)
	}
	return to.setHeaders(r)
}

func (to *call) setHeaders(r Request) error {
	if r.IdempotencyKey != "" {
		if !plainText(r.IdempotencyKey) {
			return errors.New("the idempotency key has control characters or outer spaces")
		}
		to.header.Set("Idempotency-Key", r.IdempotencyKey)
	}
	if r.Reason != "" {
		to.header.Set("Holdfast-Reason", url.PathEscape(r.Reason))
	}
	if r.Exact {
		to.header.Set("Holdfast-Exact", "true")
	} else if len(to.body) > 0 { // a protobuf message may have a newer schema than the server's
		to.header.Set("Holdfast-Exact", "false")
	}
	for name, value := range r.Header {
		if !isToken(name) {
			return fmt.Errorf("header %q is not valid in HTTP: use letters, digits and hyphens in the name", name)
		}
		if !isHeaderValue(value) {
			return fmt.Errorf("header %q is not valid in HTTP: its value has control characters or outer spaces", name)
		}
		to.header.Set("X-Holdfast-Header-"+name, value)
	}
	return nil
}

func plainText(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }) && strings.TrimSpace(value) == value
}

// isHeaderValue reports whether HTTP passes a value on unchanged. It must allow all that the server does, because the
// requests of a worker inherit the headers of their run.
func isHeaderValue(value string) bool {
	isControl := func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }
	return !strings.ContainsFunc(value, isControl) && strings.Trim(value, " \t") == value
}

func isToken(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool {
		letter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
		return !letter && (r < '0' || r > '9') && r != '-' && r != '_' && r != '.'
	})
}

// request returns the HTTP request of one attempt. It shares no memory with the caller, because a transport may
// still be writing after an early answer or a cancellation, and HTTP/2 keeps headers to compress later ones.
func (to *call) request(ctx context.Context, base string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, to.method, base+to.path, bytes.NewReader(bytes.Clone(to.body)))
	if err != nil {
		return nil, err
	}
	if len(to.body) == 0 {
		request.Body = http.NoBody
	}
	request.Close = to.closes
	request.Header = web.CloneValues(to.headerNow())
	proxied.AskPlain(request.Header)
	return request, nil
}

// headerNow returns the header of one attempt.
func (to *call) headerNow() http.Header {
	if to.deadline.IsZero() {
		return to.header
	}
	// A duration does not depend on the clocks of client and server.
	// A nanosecond means that the deadline has passed.
	left := max(time.Until(to.deadline).Round(time.Microsecond), time.Nanosecond)
	header := to.header.Clone() // the transport may still read that of the previous attempt
	header.Set("Request-Timeout", left.String())
	return header
}

// decode returns the reply or the error in an answer, which has a status with its text.
func (to *call) decode(status int, text string, reply Reply) (Reply, *Error) {
	if len(reply.Body) > answerBytesMax {
		return Reply{}, invalid(fmt.Errorf("the answer has more than %d bytes", answerBytesMax))
	}
	if to.operation == Exists {
		switch {
		case status == http.StatusOK:
			return Reply{Body: []byte("true")}, nil
		case status == http.StatusNotFound && saysAbsent(reply.Body):
			return Reply{Body: []byte("false")}, nil
		}
	}
	if status < 200 || status > 299 {
		return Reply{}, decodeError(status, text, reply.Body)
	}
	if to.isPending(status) {
		return Reply{}, nil // a reply always has a content type
	}
	if reply.ContentType == contentTypeJSON {
		reply.Body = bytes.TrimSuffix(reply.Body, []byte("\n")) // which the server adds
	}
	return to.decodeBody(reply)
}

// decodeBody sets the fields of a reply that are in its body.
func (to *call) decodeBody(reply Reply) (Reply, *Error) {
	var err error
	body := reply.Body
	switch to.operation {
	case Submit, Start:
		var submitted answer.Submitted
		err = json.Unmarshal(body, &submitted)
		reply.InvocationID = submitted.InvocationID
	case Inspect:
		var entity answer.Entity
		err = json.Unmarshal(body, &entity)
		reply.Version = entity.Version
	}
	if err != nil {
		return reply, invalid(fmt.Errorf("%s %s: %.200q is not the answer of a Holdfast server: %w", to.method, to.path, body, err))
	}
	return reply, nil
}
