package connect

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file gives records to the handlers of services. Each is an invocation, and is open until that has ended.
// See docs/design/services.md#a-record-is-open-until-its-invocation-ends.

// The words of SourceRule.LimitKey, beside keyData.
const (
	limitByKey    = "key"
	limitByHeader = "header."
)

func (r *SourceRule) checkLimitKey() *msg.Error {
	path, isPath := strings.CutPrefix(r.LimitKey, keyData)
	header, isHeader := strings.CutPrefix(r.LimitKey, limitByHeader)
	switch {
	case r.LimitKey == "":
	case !invoke.IsAddress(r.To):
		return msg.Invalid("only the handler of a service has a limit key: leave limit_key out")
	case r.LimitKey == limitByKey && r.isHook() && (r.Key == "" || r.Key == keyHex):
		return msg.Invalid("a webhook has no key: set limit_key to data.FIELD or header.NAME")
	case r.LimitKey == limitByKey, isHeader && msg.ValidName(header) == nil:
	case !isPath || slices.Contains(strings.Split(path, "."), "") || len(path) > msg.KeyBytesMax:
		return msg.Invalid("limit_key is %.100q: want key, header.NAME or data.FIELD", r.LimitKey)
	}
	return nil
}

// checkCallee returns an error unless the handler of a rule is registered, and fits its key.
func (c *Config) checkCallee(ctx context.Context, r *SourceRule) *msg.Error {
	if !invoke.IsAddress(r.To) {
		return nil
	}
	switch callee, err := invoke.FindLatest(ctx, c.App.Services, r.To); {
	case err != nil:
		return err
	case r.Key != "" && !callee.NeedsKey() && r.LimitKey != limitByKey:
		return msg.Invalid("%s takes no key from a record: leave key out", r.To)
	case r.isHook() && callee.NeedsKey() && callee.Sort != invoke.SortWorkflow && (r.Key == "" || r.Key == keyHex):
		return msg.Invalid("a webhook has no key for an object: set key to data.FIELD or subject")
	}
	return nil
}

// missingHandler returns the problem of an address whose handler is not registered, or nil.
func (c *Config) missingHandler(address string) *msg.Error {
	if !invoke.IsAddress(address) {
		return nil
	}
	if _, err := invoke.Find(c.App.Services, address); err != invoke.ErrNotRead {
		return err
	}
	return nil
}

// findCallee is checkSending for a handler of a service. It notes the handler for the rest of the turn.
func (t *turn) findCallee(rule *SourceRule) (err *msg.Error) {
	t.callee, err = invoke.Find(t.program.config.App.Services, rule.To)
	switch {
	case err == invoke.ErrNotRead:
		return &msg.Error{Code: msg.CodeUnavailable}
	case err != nil:
		return err
	}
	t.Refusal = "" // it would stay for as long as an invocation is open
	return nil
}

// invocation returns the start of the invocation for a record. The key is empty if the record has none, or keyErr says why.
func (c *converter) invocation(r *broker.Record, e *topic.Event, key string, keyErr error, others []msg.Header) (m msg.Outgoing, _ error) {
	callee := c.to.callee
	switch {
	case keyErr != nil && (callee.NeedsKey() || c.rule.LimitKey == limitByKey):
		return m, keyErr
	case key == "" && callee.NeedsKey() && callee.Sort != invoke.SortWorkflow:
		return m, errNoKey
	}

	argument := e.Argument(callee)
	if r.Null && callee.TakesJSON {
		argument = []byte("null")
	}
	if len(argument) > inputBytesMax {
		return m, fmt.Errorf("the input has %d bytes as JSON: want at most %d", len(argument), inputBytesMax)
	}

	in, refused := callee.Input(cmp.Or(key, r.ID), argument)
	if refused != nil {
		return m, refused
	}
	in.Bounded = true
	in.ID = invoke.IDOf(in.Target, "", c.to.unique+" "+r.ID)
	in.Headers = slices.Concat(e.Headers(), recordHeaders(others), c.kafkaHeaders(r))
	if c.rule.LimitKey != "" {
		tenant, err := c.limitKey(r, e, key)
		if err != nil {
			return m, err
		}
		in.Headers = append(in.Headers, msg.Header{Name: invoke.HeaderLimitKey, Value: tenant})
	}

	m = invoke.Start(in, true, 0)
	m.Traceparent = e.Trace
	return m, nil
}

// kafkaHeaders returns the headers that handlers of the SDKs expect with a record of Kafka.
func (c *converter) kafkaHeaders(r *broker.Record) []msg.Header {
	if conn := c.conn(); conn == nil || !conn.Traits().Keys {
		return nil
	}
	return []msg.Header{
		{Name: "kafka.key", Value: base64.URLEncoding.EncodeToString(r.Key)},
		{Name: "kafka.offset", Value: strconv.FormatUint(r.Offset, 10)},
		{Name: "kafka.partition", Value: strconv.FormatUint(uint64(r.Partition), 10)},
		{Name: "kafka.timestamp", Value: strconv.FormatInt(r.Time.Std().UnixMilli(), 10)},
	}
}

// limitKey returns the tenant of a record with a key.
func (c *converter) limitKey(r *broker.Record, e *topic.Event, key string) (tenant string, _ error) {
	if path, inData := strings.CutPrefix(c.rule.LimitKey, keyData); inData {
		return keyIn(e, path)
	}
	name, inHeader := strings.CutPrefix(c.rule.LimitKey, limitByHeader)
	if !inHeader {
		tenant = key
	}
	for _, h := range r.Headers {
		if inHeader && strings.EqualFold(h.Name, name) {
			tenant = h.Value
		}
	}
	if tenant == "" || !utf8.ValidString(tenant) {
		return "", fmt.Errorf("the record has no text in %s for its limit key: change limit_key, and redeliver it", c.rule.LimitKey)
	}
	return tenant, nil
}

var errNoKey = errors.New("the record has no key: set key to data.FIELD or subject, and redeliver it")

// hasBegun reports whether the invocation of a receipt with an error exists. It then shows that error itself.
// A start that an operator has skipped counts too, because the engine has its dead letter.
func hasBegun(failure *msg.Error) bool {
	return !failure.Has(msg.CodeAlreadyExists) && failure.Code != msg.CodeNotFound
}

// invocationProblem returns why a source waits for old invocations, or "". They are no problem while it has room.
func (t *turn) invocationProblem() (problem string) {
	if !invoke.IsAddress(t.own().rule.To) || t.hasRoom(t.program.config.Limits.Batch) {
		return ""
	}
	t.fields.Entries(fieldSent, func(_ string, value []byte) bool {
		var oldest sent
		mustDecode(value, &oldest)
		if oldest.Time.Add(stuckAfter) < t.Now {
			problem = fmt.Sprintf("the source waits, because %d invocations have not ended, some for over %v: see holdfast workflows --name invocation --is active", t.Open, stuckAfter)
		}
		return false
	})
	return problem
}

// objectOf returns the key of the object to which a rule sends a record with a key.
func objectOf(rule *SourceRule, key string) string {
	a, _ := invoke.ParseAddress(rule.To) // CheckRule has checked it
	key = cmp.Or(a.Key, key)
	if key == "" {
		return ""
	}
	return invoke.Target{Service: a.Service, Key: key}.Object().Key
}
