package connect

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file turns a record into an event or a message.

// HeaderPrefix comes before the name of a record's header, for a handler. Without it a producer could set the
// headers that the engine trusts.
const HeaderPrefix = "record-"

type converter struct {
	program *Program
	rule    *SourceRule
	to      target
	source  string // of the events of plain values
}

// convert returns the event for a topic, or the message for another target, or the reason for a dead letter.
func (c *converter) convert(r *broker.Record) (e topic.Event, m msg.Outgoing, err error) {
	conn := c.conn()
	if r.Null && c.rule.Tombstones == "" && conn != nil && !conn.Traits().Tombstones {
		// This broker's marker of a deletion is also an empty message, which a handler may know. Change only
		// a copy, so that a dead letter stays a tombstone for another rule.
		r = new(*r)
		r.Null = false
	}

	switch {
	case r.Size() > inputBytesMax:
		return e, m, fmt.Errorf("the record has %d bytes: want at most %d", r.Size(), inputBytesMax)
	case c.rule.IsLog() && msg.HeaderOf(r.Headers, headerUnread) != "":
		return e, m, errors.New(msg.HeaderOf(r.Headers, headerUnread))
	case conn != nil && conn.Traits().Text && binaryPart(r) != "":
		return e, m, fmt.Errorf("%s is not UTF-8: write the record again in UTF-8, and discard this one", binaryPart(r))
	case r.Null && c.rule.Tombstones == "":
		return e, m, errors.New("the value is null: set tombstones to delete, skip or deliver, and redeliver it")
	case c.rule.Raw:
		return topic.Event{Body: r.Value, Null: r.Null}, m, nil
	}

	e, headers, err := topic.EventOf(c.withJSON(r), c.source)
	if err != nil {
		return e, m, err
	}

	key, err := c.key(r, &e)
	switch {
	case c.relaysBinaryKey(r):
		key = ""
		e.KeepKey(r)
	case err != nil && c.to.sort == toService: // its handler may need no key
		key = ""
	case err != nil:
		return e, m, err
	}

	if !strings.ContainsFunc(key, unicode.IsControl) {
		e.Default("subject", key)
	}
	if r.Null {
		e.Default("tombstone", "true")
	}
	if r.Time > 0 {
		e.Default("time", r.Time.Std().Format(time.RFC3339Nano))
	}

	if c.to.sort == toService {
		m, err = c.invocation(r, &e, key, err, headers)
		return e, m, err
	}
	if c.to.sort != toTopic {
		m, err = c.message(r, &e, key, headers)
		return e, m, err
	}
	if c.rule.Whole {
		c.keepForSinks(r, &e, headers)
	}
	return e, m, nil
}

// binaryPart names the first part of a record that is not UTF-8, or returns "".
func binaryPart(r *broker.Record) string {
	switch {
	case !utf8.Valid(r.Key):
		return "the key"
	case !utf8.Valid(r.Value):
		return "the value"
	case slices.ContainsFunc(r.Headers, func(h msg.Header) bool { return !utf8.ValidString(h.Value) }):
		return "a header"
	}
	return ""
}

// relaysBinaryKey reports whether a record for a topic has a key that cannot be the subject of its event.
func (c *converter) relaysBinaryKey(r *broker.Record) bool {
	return c.to.sort == toTopic && c.rule.Key == "" && (!utf8.Valid(r.Key) || bytes.ContainsFunc(r.Key, unicode.IsControl))
}

// withJSON gives the JSON of a webhook that content type, if the rule takes its key from it. No scheme signs the
// content type, and senders leave it at the default of their library.
func (c *converter) withJSON(r *broker.Record) *broker.Record {
	readsData := strings.HasPrefix(c.rule.Key, keyData) || strings.HasPrefix(c.rule.LimitKey, keyData)
	if !c.rule.isHook() || !readsData || topic.IsJSON(msg.HeaderOf(r.Headers, "content-type")) || !json.Valid(r.Value) {
		return r
	}
	r = new(*r)
	r.Headers = append(slices.Clone(r.Headers), msg.Header{Name: "content-type", Value: "application/json"}) // the last one counts
	return r
}

// conn returns the broker of the source, or nil.
func (c *converter) conn() broker.Conn {
	name, _, _ := strings.Cut(c.rule.From, "/")
	return c.program.config.Brokers[name]
}

// keepForSinks adds the parts of a broker's record that are no attributes.
func (c *converter) keepForSinks(r *broker.Record, e *topic.Event, headers []msg.Header) {
	e.KeepOthers(r, headers)
	if conn := c.conn(); conn != nil && conn.Traits().Keys && (c.rule.Key == "" || c.rule.Key == keyHex) {
		e.KeepKey(r)
	}
}

// key returns a valid key, or "" if the target needs none.
func (c *converter) key(r *broker.Record, e *topic.Event) (key string, err error) {
	switch path, inData := strings.CutPrefix(c.rule.Key, keyData); {
	case inData:
		if key, err = keyIn(e, path); err != nil {
			return "", err
		}
	case c.rule.Key == keyHex:
		key = hex.EncodeToString(r.Key)
	case c.rule.Key == keySubject:
		key = e.Attribute("subject")
	default:
		key = string(r.Key)
	}

	switch {
	case c.rule.Key == "" && !utf8.ValidString(key):
		return "", fmt.Errorf("the key %.64q is not UTF-8: set the source with --key hex, and redeliver it", key)
	case key != "":
		return key, msg.ValidKey(key)
	case c.to.sort == toEntity || c.to.sort == toSignal || c.rule.Key == keySubject:
		return "", errNoKey
	}
	return "", nil
}

// shownKey returns the key that the rule finds in a record, or "" if there is no valid one.
func (c *converter) shownKey(r *broker.Record) string {
	if e, _, err := topic.EventOf(c.withJSON(r), "/v1/sources"); err == nil {
		if key, err := c.key(r, &e); err == nil {
			return key
		}
	}
	return ""
}

// keyIn returns the string or the number at a path of the data.
func keyIn(e *topic.Event, path string) (key string, err error) {
	form, value := e.Unframed()
	if form != topic.FormJSON {
		return "", fmt.Errorf("the key needs the field %s: want JSON with a content type of JSON, got other data or the type %.64q", path, e.ContentType)
	}

	for name := range strings.SplitSeq(path, ".") {
		var members map[string]json.RawMessage
		if json.Unmarshal(value, &members) != nil || members[name] == nil {
			return "", fmt.Errorf("the data has no field %s for the key", path)
		}
		value = members[name]
	}

	if value[0] == '-' || ('0' <= value[0] && value[0] <= '9') {
		return string(value), nil
	}
	if json.Unmarshal(value, &key) != nil || key == "" {
		return "", fmt.Errorf("the field %s is %.64s: want a string or a number for the key", path, value)
	}
	return key, nil
}

func (c *converter) message(r *broker.Record, e *topic.Event, key string, headers []msg.Header) (msg.Outgoing, error) {
	if key == "" {
		key = r.ID
		if err := msg.ValidKey(key); err != nil {
			return msg.Outgoing{}, err
		}
	}

	m := c.program.handlers.Message(e, msg.Ref{Kind: c.to.name, Key: key}, c.to.handler)
	if c.rule.OnConflict == conflictRenew {
		m.OnConflict = msg.ConflictRenew
	}
	if r.Null && c.rule.Tombstones == tombstonesDelete {
		return msg.Outgoing{Kind: msg.MessageDelete, Target: m.Target, Affinity: m.Affinity}, nil
	}

	m.Kind = msg.MessageSend
	if r.Null {
		m.Payload.Body = []byte("null") // only a pointer takes it
	}
	if c.to.sort == toWorkflow {
		m.OnConflict = c.policyFor(r, m.OnConflict)
	}
	if r.Distinct && m.OnConflict == msg.ConflictRenew {
		// If the record only joined a run, it would count as taken without any effect.
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Start.OwnRun = true })
	}

	m.Headers = append(m.Headers, recordHeaders(headers)...)
	if len(m.Payload.Body) > inputBytesMax {
		return m, fmt.Errorf("the input has %d bytes as JSON: want at most %d", len(m.Payload.Body), inputBytesMax)
	}
	return m, c.refuse(&m)
}

// policyFor returns the conflict policy of a record's start, given that of the rule. A new row of an outbox must not
// pass for a repeat, and one that is read again must not start another run.
func (c *converter) policyFor(r *broker.Record, ofRule msg.ConflictPolicy) msg.ConflictPolicy {
	switch {
	case r.Distinct && ofRule == msg.ConflictAttach:
		return msg.ConflictReject
	case !r.Distinct && c.hasDistinctRecords():
		return msg.ConflictAttach
	}
	return ofRule
}

func (c *converter) hasDistinctRecords() bool {
	conn := c.conn()
	return conn != nil && conn.Traits().Distinct
}

// recordHeaders returns those headers of a record that a handler gets.
func recordHeaders(headers []msg.Header) (list []msg.Header) {
	for _, h := range headers {
		if msg.ValidName(h.Name) == nil && utf8.ValidString(h.Value) {
			list = append(list, msg.Header{Name: HeaderPrefix + strings.ToLower(h.Name), Value: h.Value})
		}
	}
	return list
}

// refuse checks an input as that of a request from outside. A run would fail only after its receipt.
func (c *converter) refuse(m *msg.Outgoing) error {
	refuse := c.program.config.App.Refuse
	if refuse == nil {
		return nil
	}
	r := msg.Request{Target: m.Target, Handler: m.Handler, Payload: m.Payload}
	switch c.to.sort {
	case toSignal:
		r.Operation, r.Mode = msg.OperationSubmit, msg.ModeSignal
	case toWorkflow:
		r.Operation, r.Mode = msg.OperationSubmit, msg.ModeWorkflow
	}
	if err := refuse(&r); err != nil {
		return err
	}
	return nil
}
