package topic

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/codec"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the HTTP binding of CloudEvents 1.0.

// Parse returns the events of a request in the binary, structured or batched mode.
func Parse(header http.Header, body []byte) ([]Event, error) {
	e := Event{ContentType: header.Get("Content-Type"), Body: body}
	switch MediaType(e.ContentType) {
	case TypeBatch:
		return parseBatch(body)
	case TypeStructured:
		e, err := parseStructured(body)
		return []Event{e}, err
	}
	for _, key := range slices.Sorted(maps.Keys(header)) {
		if name, ok := strings.CutPrefix(strings.ToLower(key), HeaderPrefix); ok && header[key][0] != "" {
			e.Attributes = append(e.Attributes, msg.Header{Name: name, Value: unescape(header[key][0])})
		}
	}
	return []Event{e}, e.Check()
}

func parseBatch(body []byte) (events []Event, err error) {
	var list []json.RawMessage
	if json.Unmarshal(body, &list) != nil || list == nil || len(list) > BatchEventsMax {
		return nil, fmt.Errorf("malformed batch: want a JSON array of at most %d events", BatchEventsMax)
	}
	events = make([]Event, len(list))
	for n, text := range list {
		if events[n], err = parseStructured(text); err != nil {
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

// unescape is the inverse of escape. Many senders do not escape, so an invalid escape stays.
func unescape(value string) string {
	if plain, err := url.PathUnescape(value); err == nil {
		return plain
	}
	return value
}

// redacted returns a URL without its password.
func redacted(address string) string {
	u, _ := url.Parse(address) // Redacted accepts nil
	return u.Redacted()
}

const (
	postTimeout      = 30 * time.Second
	responseBytesMax = 64 << 10 // that are read, to use the connection again
)

// Perform implements program.Program. The topic repeats a failed delivery, so that it can show the
// problem, and stop when the subscription is gone.
func (p *Program) Perform(ctx context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	var e Event
	if err := codec.Decode("Event", t.Task.Input.Body, &e); err != nil {
		o.Fault = err.Error()
		return o
	}
	a := Ack{Ticket: e.Ticket, Delivered: true}
	if err := p.post(ctx, &e); err != nil {
		a.Delivered, a.Problem = false, strings.ToValidUTF8(fmt.Sprintf("%.300s", err), "?")
	}
	o.Output = payload(&a)
	return o
}

// post sends an event in the binary mode. It follows no redirect, which could turn it into a GET.
func (p *Program) post(ctx context.Context, e *Event) error {
	if err := p.config.checkURL(e.URL); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	e.Complete()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, e.URL, bytes.NewReader(e.Body))
	if err != nil {
		return err
	}
	for _, h := range e.Headers() {
		r.Header.Set(h.Name, escape(h.Value))
	}
	if e.ContentType != "" {
		r.Header.Set("Content-Type", e.ContentType)
	}
	key := msg.FingerprintOf(e.Topic, e.Subscription, eventKey(e.Number), e.Attribute("source"), e.Attribute("id"))
	r.Header.Set("Idempotency-Key", fmt.Sprintf("%x", key))
	client := http.Client{Transport: p.config.Transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(r)
	if err != nil {
		return errors.Unwrap(err) // without the URL, which may have a secret
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, responseBytesMax) // only the status counts
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the receiver has answered with status %d, want 2xx", response.StatusCode)
	}
	return nil
}
