package fold

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file describes invocations to the engine and to operators.

var attributeNames = []string{invoke.AttributeDeployment, invoke.AttributeError, invoke.AttributeHandler, invoke.AttributeKey,
	invoke.AttributeRetention, invoke.AttributeScope, invoke.AttributeScopedKey, invoke.AttributeService}

// Kind describes the workflow.
func Kind(retention time.Duration) msg.Kind {
	anyValue := []byte("{}")
	return msg.Kind{
		Name: invoke.Kind, Form: msg.FormWorkflow, Prompt: true, Foreign: true, Retention: retention, Attributes: attributeNames,
		Doc: "An invocation of a service written with a Restate SDK.",
		Handlers: []msg.Handler{
			{Name: invoke.RunBatch, Mode: msg.ModeSignal, Input: anyValue},
			{Name: invoke.RunOutput, Mode: msg.ModeQuery, Output: anyValue},
			{Name: msg.HandlerRun, Mode: msg.ModeWorkflow, Input: anyValue, Output: anyValue},
			{Name: invoke.RunSignal, Mode: msg.ModeSignal, Input: anyValue},
		},
	}
}

// Query answers each turn that is a check, or has another mode than msg.ModeWorkflow.
func Query(t *msg.Turn) *msg.Outcome {
	o := &msg.Outcome{Run: t.Run}
	switch {
	case t.Checks(): // the SDK compares the journal with the code
	case t.Mode == msg.ModeRead: // only the engine reads a run
		o.Output = new(blockers(t)).Payload()
	case t.Message.Handler != invoke.RunOutput:
		o.Err = msg.NotFound("an invocation has no query %s", t.Message.Handler)
	case t.Workflow.Status.Ended():
		o.Output, o.Err = t.Workflow.Output, t.Workflow.Err
	default:
		o.Err = invoke.ErrNotEnded
	}
	return o
}

const (
	labelBytesMax = 256 // of the name of a step, and of the error in an attribute: a few lines

	// The bounds of values in JSON. The key with its scope, the retention and four others fit into msg.AttributeBytesMax.
	keyAttributeBytesMax = 2*msg.KeyBytesMax + 2
	attributeBytesMax    = 480
)

// shownAttributes returns the attributes that are not empty.
func (f *Fold) shownAttributes() []msg.Header {
	if f.attributes != nil {
		return f.attributes
	}
	retention := ""
	if f.retention > 0 {
		retention = f.retention.String()
	}
	key, scopedKey := f.target.KeyAttributes()
	for i, text := range [...]string{f.deployment, f.failure, f.target.Handler, key, retention, f.target.Scope, scopedKey, f.target.Service} {
		bytesMax := attributeBytesMax
		if attributeNames[i] == invoke.AttributeKey || attributeNames[i] == invoke.AttributeScopedKey {
			bytesMax = keyAttributeBytesMax - len(f.target.Scope)
		}
		if text != "" {
			f.attributes = append(f.attributes, msg.Header{Name: attributeNames[i], Value: quote(text, bytesMax)})
		}
	}
	return f.attributes
}

// quote returns a text in JSON, or its beginning if that is too long.
func quote(text string, bytesMax int) string {
	quoted, _ := json.Marshal(text) // a string cannot fail
	if len(quoted) > bytesMax {
		return quote(cut(text, len(text)/2), bytesMax)
	}
	return string(quoted)
}

// cut returns the beginning of a text, which does not keep the memory of the rest.
func cut(text string, bytesMax int) string {
	if len(text) <= bytesMax {
		return text
	}
	return strings.Clone(strings.ToValidUTF8(text[:bytesMax], ""))
}
