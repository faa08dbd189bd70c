package topic

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/spans"
)

// This file has the HTTP binding of CloudEvents 1.0.

// Parse returns the events of a request in the binary, structured or batched mode.
func Parse(header http.Header, body []byte) ([]Event, error) {
	body, err := decompress(strings.Join(header.Values("Content-Encoding"), ", "), body)
	if err != nil {
		return nil, err
	}
	var e Event
	switch media, text := MediaType(header.Get("Content-Type")), bytes.TrimPrefix(body, []byte(byteOrderMark)); {
	case media == TypeBatch:
		return parseBatch(text)
	case media == TypeStructured:
		if err = checkJSON("the event", text, plain.InputLevelsMax+1); err == nil {
			e, err = parseNew(text)
		}
	case strings.HasPrefix(media, typesOfEvents) && header.Get(HeaderPrefix+"specversion") == "":
		err = fmt.Errorf("unsupported format %.64q: want %s, %s or the headers %s…", media, TypeStructured, TypeBatch, HeaderPrefix)
	default:
		e, err = parseBinary(header, body)
	}
	return []Event{e}, err
}

// decompress removes the content coding of a body (RFC 9110, 8.4).
func decompress(coding string, body []byte) ([]byte, error) {
	switch strings.ToLower(coding) {
	case "", "identity":
		return body, nil
	case "gzip", "x-gzip":
	default:
		return nil, fmt.Errorf("unsupported Content-Encoding %.64q: want gzip or none", coding)
	}
	r, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(r, BatchBytesMax+1))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("the body does not have its Content-Encoding: %w", err)
	case len(body) > BatchBytesMax:
		return nil, msg.Errorf(msg.CodePayloadTooLarge, "the body is too large after gzip is removed: want at most %d bytes", BatchBytesMax)
	}
	return body, nil
}

func parseBinary(header http.Header, body []byte) (Event, error) {
	e := Event{ContentType: header.Get("Content-Type"), Body: body}
	switch {
	case MediaType(e.ContentType) == typeForm && json.Valid(body): // curl and urllib set this type if there is none
		e.ContentType = ""
	case isText(e.ContentType):
		e.Form = FormText
	}
	for _, key := range slices.Sorted(maps.Keys(header)) {
		name, ok := strings.CutPrefix(strings.ToLower(key), HeaderPrefix)
		if !ok {
			continue
		}
		if len(header[key]) > 1 {
			return e, fmt.Errorf("the header %.64s comes %d times: want one value", key, len(header[key]))
		}
		if value := unescape(header[key][0]); value != "" || !slices.Contains(textMembers, name) {
			e.Attributes = append(e.Attributes, msg.Header{Name: name, Value: value})
		}
	}
	return e, e.Check()
}

func parseBatch(body []byte) (events []Event, err error) {
	if err := checkJSON("the batch", body, plain.InputLevelsMax+2); err != nil {
		return nil, err
	}
	var list []json.RawMessage
	if json.Unmarshal(body, &list) != nil || list == nil || len(list) > BatchEventsMax {
		return nil, fmt.Errorf("malformed batch: want a JSON array of at most %d events", BatchEventsMax)
	}
	events = make([]Event, len(list))
	for n, text := range list {
		if events[n], err = parseNew(text); err != nil {
			return nil, fmt.Errorf("event %d of the batch: %w", n, err)
		}
	}
	return events, nil
}

// escape encodes the value of a header (section 3.1.3.2).
func escape(value string) string {
	var b []byte
	for _, c := range []byte(value) {
		if c <= ' ' || c > '~' || c == '"' || c == '%' {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}

// The parts of a quoted string (RFC 7230, 3.2.6).
var (
	quotedString = regexp.MustCompile(`^"(?:[^"\\]|\\.)*"$`)
	quotedPair   = regexp.MustCompile(`\\(.)`)
)

// unescape removes the quotes of a header's value, and then is the inverse of escape. Many senders do
// not escape, so an invalid escape stays.
func unescape(value string) string {
	if utf8.ValidString(value) && quotedString.MatchString(value) {
		value = quotedPair.ReplaceAllString(value[1:len(value)-1], "$1")
	}
	if decoded, err := url.PathUnescape(value); err == nil {
		return decoded
	}
	return value
}

// Perform implements program.Program. The topic repeats a failed delivery, so that it can show the
// problem, and stop when the subscription is gone.
func (p *Program) Perform(ctx context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	if t.Task.Activity == ActivityWrite {
		p.performWrite(ctx, t, o)
		return o
	}
	if t.Task.Activity == activityAgain {
		p.performAgain(ctx, t, o)
		return o
	}
	var e Event
	if err := codec.Decode("Event", t.Task.Input.Body, &e); err != nil {
		o.Fault = err.Error()
		return o
	}
	a := Ack{Ticket: e.Ticket, Delivered: true}
	if err := p.post(ctx, &e); err != nil {
		a.noteFailure(&e, err)
	}
	o.Output = payload(&a)
	return o
}

// noteFailure adds the meaning of an error to the Ack of an event.
func (a *Ack) noteFailure(e *Event, err error) {
	a.Delivered, a.Problem = false, post.Problem(err)
	answer, ok := errors.AsType[*post.StatusError](err)
	switch {
	case !ok:
		return
	case answer.Refused:
		a.Refused = true
		a.Problem += fmt.Sprintf("; it refuses event %d: mend it, or run holdfast sink skip %s --topic %q", e.Number, e.Subscription, e.Topic)
	case answer.Gone:
		a.Problem += "; it is retired: change or delete the subscription"
	}
	if a.PauseSeconds = uint32(answer.Pause / time.Second); a.PauseSeconds > 0 {
		a.Problem += fmt.Sprintf("; the next try waits for %v", answer.Pause)
	}
}

// message returns an event in the binary mode. If its data has the type of an event, receivers would
// take that for the structured mode (section 3), so it uses this mode.
func (e *Event) message() (http.Header, []byte) {
	header := http.Header{}
	if strings.HasPrefix(MediaType(e.ContentType), typesOfEvents) {
		header.Set("Content-Type", TypeStructured)
		return header, e.Structured()
	}
	for _, h := range e.Headers() {
		header.Set(h.Name, escape(h.Value))
	}
	if e.ContentType != "" {
		header.Set("Content-Type", e.ContentType)
	}
	return header, e.Body
}

// post sends an event to its URL.
func (p *Program) post(ctx context.Context, e *Event) error {
	e.completeForURL()
	header, body := e.message()
	id := msg.FingerprintOf(e.Topic, e.Subscription, eventKey(e.Number), e.Attribute("source"), e.Attribute("id"))
	r := post.Request{URL: e.URL, ID: fmt.Sprintf("%x", id), Header: header, Body: body, Secret: e.Secrets.Secret, OldSecret: e.Secrets.OldSecret, Receipt: e.Receipt}
	return spans.Post(ctx, p.sender, e.Subscription, e.Trace, r)
}
