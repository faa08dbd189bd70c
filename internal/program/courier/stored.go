package courier

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file has the stored types that outboxes and pollers share. Operators read their JSON in states and dead letters.

// The engine writes at most 8 MiB in a record. An outbox's record may have a request twice, or a result and the next
// request, or an error and two requests.
const (
	requestBytesMax = 3 << 20
	resultBytesMax  = 4 << 20
	errorBytesMax   = 1 << 20
)

// request is a request to another application, and the input of msg.HandlerRequest.
type request struct {
	Sender    string           `json:"sender"`              // as by msg.Ref.String
	Operation client.Operation `json:"operation,omitempty"` // none means a call
	Kind      string           `json:"kind"`
	Key       string           `json:"key"`
	Handler   string           `json:"handler,omitempty"`

	Input       json.RawMessage `json:"input,omitempty"`
	InputBase64 []byte          `json:"input_base64,omitempty"` // an input that is not JSON
	ContentType string          `json:"content_type,omitempty"` // of such an input

	IdempotencyKey string   `json:"idempotency_key,omitempty"` // a read has none
	Reads          bool     `json:"reads,omitempty"`
	OnConflict     string   `json:"on_conflict,omitempty"`
	NotBefore      msg.Time `json:"not_before,omitempty"`
	OfChild        bool     `json:"of_child,omitempty"` // of a start: its reply is the end of the run
	Start          string   `json:"start,omitempty"`    // of a cancellation: the idempotency key of its start

	// Run is the run of Sender from whose steps the idempotency key follows. It is 0 for any other key, and before msg.RulesDefaults.
	Run msg.Index `json:"run,omitempty"`
}

func (r *request) setInput(p msg.Payload) {
	if shape.IsJSON(p.ContentType) && json.Valid(p.Body) {
		r.Input = p.Body
		return
	}
	r.ContentType = p.ContentType
	r.InputBase64 = p.Body
}

func (r *request) body() []byte {
	if len(r.Input) > 0 {
		return r.Input
	}
	return r.InputBase64
}

// address is the stored form of the step that gets a reply.
type address struct {
	Origin msg.Partition  `json:"origin"`
	Kind   string         `json:"kind"`
	Key    string         `json:"key"`
	Run    msg.Index      `json:"run"`
	Step   msg.StepNumber `json:"step"`
}

// addressOf returns the address of a step, or nil. No client can wait for an outbox.
func addressOf(to msg.ReplyTo) *address {
	if !to.Workflow() {
		return nil
	}
	return &address{Origin: to.Origin, Kind: to.Target.Kind, Key: to.Target.Key, Run: to.Run, Step: to.Step}
}

func (a *address) replyTo() msg.ReplyTo {
	if a == nil {
		return msg.ReplyTo{}
	}
	return msg.ReplyTo{Origin: a.Origin, Target: msg.Ref{Kind: a.Kind, Key: a.Key}, Run: a.Run, Step: a.Step}
}

// encode returns the JSON of a stored type. It escapes no HTML, which would change the bytes of an input.
func encode(v any) msg.Payload {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	invariant.Check(err == nil, "encode a %T: %v", v, err)
	return msg.Payload{Body: bytes.TrimSuffix(text.Bytes(), []byte("\n"))}
}

func decode[T any](body []byte) (v T, err error) {
	if err := json.Unmarshal(body, &v); err != nil {
		return v, fmt.Errorf("decode a %T: %w", v, err)
	}
	return v, nil
}

// rootOf returns the root of the entity of a turn, which is zero while that does not exist.
func rootOf[T any](t *msg.Turn) (root T, err error) {
	if !t.State.Exists {
		return root, nil
	}
	return decode[T](t.State.Root.Body)
}

// tooLarge returns the error that takes the place of an answer which no record has room for.
func tooLarge(of msg.Ref, failure *msg.Error, size, limit int) *msg.Error {
	return msg.Errorf(msg.CodePayloadTooLarge, "%s has answered with %d bytes, and the limit between applications is %d: return less (%s)",
		of, size, limit, cmp.Or(failure, &msg.Error{Code: "it has succeeded"}).Code)
}
