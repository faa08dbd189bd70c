package loss

import (
	"bytes"
	"cmp"
	"errors"
	"reflect"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
)

// This file decides which losses are refused, and what their errors advise.
//
// A journal records that a workflow has refused a value, but not the error, whose text the workflow may have passed to a
// step. So the literal check, with which journals are written, must keep its verdicts and its texts for ever. A value that it
// refuses gets a second look, which may waive the refusal or add advice (docs/design/values.md#waived-refusals).

// Policy says which losses of a value are refused.
type Policy struct {
	Reply    bool // the reader may have other types, so only data that the text lacks is lost
	Plain    bool // the declaration has PlainJSON, so only a text that cannot be read is refused
	Declared bool // the value has a declaration that could take PlainJSON
	Waived   bool // a refusal of the literal check is returned even if it is waived; see IsWaived
}

// Judge returns an *Error if a policy refuses the value at pointer, which has a text.
func (p *Plan) Judge(pointer any, text []byte, policy Policy) error {
	thorough := bytes.IndexByte(text, replacement[0]) >= 0 && bytes.Contains(text, replacement)
	if p.risks == 0 && !thorough {
		return nil
	}

	var unread error
	if policy.Plain && !policy.Reply {
		unread = p.read(text)
	}
	accepted := policy.Plain && unread == nil

	// No journal records the error of an unsupported type, so no policy may waive it.
	mayBeUnsupported := p.IsGeneric() && writesNewKeys()
	if accepted && !policy.Waived && !mayBeUnsupported {
		return nil
	}

	w := walker{thorough: thorough, literal: true}
	if policy.Reply {
		w.mode = reply
	}
	literal := p.find(w, pointer, text)
	switch {
	case literal != nil && literal.unsupported != nil:
		return literal.orNil()
	case unread != nil:
		e := lost("encoding/json cannot read what it has written: %v", unread)
		e.recorded = cmp.Or(literal, e).Error()
		e.advice = form.CopyAdvice
		return e
	case literal == nil:
		return nil
	case accepted:
		return policy.waive(literal)
	}

	w.literal = false
	e := p.find(w, pointer, text)
	if e == nil {
		return policy.waive(literal)
	}
	if e.unsupported != nil {
		e = literal
	}

	e.recorded = literal.Error()
	e.curable = policy.Reply || p.read(text) == nil
	if e.Reason != notText && !strings.HasSuffix(e.Reason, form.CopyAdvice) {
		e.advice = form.CopyAdvice
	}

	// The codec would waive all losses of the value, and a harmless one may come before the worst.
	if whole := p.find(walker{mode: reply, seeksCaveat: true}, pointer, text); whole != nil {
		e.caveat = whole.caveat
	}
	return p.markUnknown(policy.advise(e), w, pointer, text)
}

// writesNewKeys reports whether encoding/json writes the maps of gojson.HasNewKeys.
var writesNewKeys = sync.OnceValue(func() bool {
	_, err := gojson.Marshal(map[float64]bool{1: true})
	return err == nil
})

func (p *Plan) find(w walker, pointer any, text []byte) *Error {
	if p.risks&riskDepth != 0 && plain.IsDeeper(text, depthMax) {
		return lost("it is nested more than %d levels deep; store it as a list", depthMax)
	}
	return w.walk(p, reflect.ValueOf(pointer).Elem())
}

// read returns the error with which the type refuses a text.
func (p *Plan) read(text []byte) (err error) {
	defer catch(&err)
	if plain.IsDeeper(text, depthMax) {
		return errors.New(tooDeep)
	}
	return gojson.Unmarshal(text, reflect.New(p.of).Interface())
}

// JudgeDecoded applies the policy to a result of Misread or Rounds, which encoding/json itself does not report.
func (policy Policy) JudgeDecoded(err error) error {
	e, ok := errors.AsType[*Error](err)
	switch {
	case !ok:
		return err
	case policy.Plain:
		return policy.waive(e)
	}
	e.recorded = e.Error()
	e.curable = true
	e.advice = form.CopyAdvice
	return policy.advise(e)
}

func (policy Policy) waive(e *Error) error {
	if !policy.Waived || e.unsupported != nil {
		return nil
	}
	e.waived = true
	return e
}

func (policy Policy) advise(e *Error) error {
	if policy.Declared && e.curable {
		e.advice += PlainAdvice(e)
	}
	return e
}

// PlainAdvice returns the advice to waive a refusal with PlainJSON.
func PlainAdvice(err error) string { return form.PlainAdvice + caveatOf(err) }

func caveatOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.caveat
	}
	return ""
}

// IsWaived reports whether an error is a refusal that holds only where a journal has recorded it.
func IsWaived(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.waived
}

// IsCurable reports whether an error is a refusal that Policy.Plain waives.
func IsCurable(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.curable
}
