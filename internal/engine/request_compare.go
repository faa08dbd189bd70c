package engine

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides whether a request has the input of an earlier one. Values count, not bytes.

// body returns the fingerprint of the request's body, if it has an idempotency key.
func (q request) body() msg.Fingerprint {
	if q.Identity.IdempotencyKey == "" {
		return msg.Fingerprint{}
	}
	var t *value.Type
	if q.Operation == msg.OperationRaise {
		if n := slices.IndexFunc(q.p.config.Events, func(e msg.Event) bool { return e.Name == q.Handler }); n >= 0 {
			t = q.p.config.Events[n].Type
		}
	} else if h := q.handler(); h != nil {
		t = h.Type
	}
	return answers.BodyOf(q.Request, t)
}

// bodyFingerprint returns the fingerprint of the bytes of a start's input.
func bodyFingerprint(b msg.Payload) msg.Fingerprint {
	return msg.FingerprintOf([]byte(b.ContentType), b.Body)
}

// startType returns the type of a workflow's input, or nil.
func (i *instance) startType() *value.Type {
	if i.kind == nil || i.kind.handlers[msg.HandlerRun] == nil {
		return nil
	}
	return i.kind.handlers[msg.HandlerRun].Type
}

// valueFingerprint returns the fingerprint of the value of a start's input.
func (i *instance) valueFingerprint(input msg.Payload) msg.Fingerprint {
	return bodyFingerprint(answers.Canonical(input, i.startType()))
}

// startInput returns the input of the start of a workflow, unless Tail or a restart has replaced it.
func (i *instance) startInput() (msg.Payload, bool) {
	first, ok := i.firstDelivery()
	return first.Payload, ok && bodyFingerprint(first.Payload) == i.workflow().Input
}

// lastingInput returns Workflow.Input for a next run, whose journal may not have the input of the start.
func (i *instance) lastingInput() msg.Fingerprint {
	if input, ok := i.startInput(); ok {
		return i.valueFingerprint(input)
	}
	return i.workflow().Input
}

// wasStartedWith reports whether the start of a workflow had an input. The id of an invocation stands for its input.
func (i *instance) wasStartedWith(input msg.Payload) bool {
	return i.kind.isForeign() || i.workflow().Input == bodyFingerprint(input) || i.lastingInput() == i.valueFingerprint(input)
}

// inputDifference describes how an input differs from that of a workflow's start.
func (i *instance) inputDifference(input msg.Payload) string {
	present, ok := i.startInput()
	if !ok {
		return "it no longer keeps the input that it started with, the request has " + shortened(input)
	}
	return describeDifference(present, input, i.startType())
}

func describeDifference(present, input msg.Payload, t *value.Type) string {
	old, oldIsJSON := value.Of(present.Body, t)
	if now, isJSON := value.Of(input.Body, t); oldIsJSON && isJSON {
		for d := range value.Differences(old, now) {
			if d.Path != "" {
				return fmt.Sprintf("in %s it has %s, the request has %s", d.Path, d.Old, d.New)
			}
			return fmt.Sprintf("it has %s, the request has %s", d.Old, d.New)
		}
	}
	return fmt.Sprintf("it has %s, the request has %s", shortened(present), shortened(input))
}
