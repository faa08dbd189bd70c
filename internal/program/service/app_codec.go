package service

import (
	"reflect"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file applies the codecs of an app to declarations, which are older than the app.

// IsAppCodec reports whether a codec is a part of an app, and not an option of a handle.
func IsAppCodec(c shape.Codec) bool {
	switch c.(type) {
	case *keyring.Ring, shape.MessageCodec:
		return true
	}
	return false
}

// AddCodec makes a codec a part of the app.
func (a *App) AddCodec(c shape.Codec) {
	if messages, ok := c.(shape.MessageCodec); ok {
		shape.Install(messages)
		return
	}
	a.Codecs = append(a.Codecs, c)
}

// EncodeScheduledMessages encodes the inputs of schedules that were refused before the app had its codec. The others
// keep their JSON, because another text would replace a stored schedule.
func (a *App) EncodeScheduledMessages() {
	for _, b := range a.bindings {
		if b.Workflow == nil || !b.Handler.Input.IsMessage() {
			continue
		}
		for _, s := range b.Workflow.Schedules {
			if s.Err != nil {
				s.Input, s.Err = b.Handler.Input.Encode(s.Value)
			}
		}
	}
}

// adoptMessage replaces the plans of a state that is a protobuf message, once their codec is installed. Protobuf's
// well-known types stay invalid as states, because their JSON does not have their fields.
func (k *Kind) adoptMessage() {
	t := k.state
	if t == nil || k.Codec != nil || t.Kind() != reflect.Struct || !shape.IsMessage(t) || strings.Contains(t.PkgPath(), "protobuf/types/known/") {
		return
	}
	k.adopted.Do(func() {
		k.message = true
		k.plan = &form.Plan{}
		k.plain = nil
		k.members = new(shape.New(t, nil, false, k.fieldOf.Element)).Members()
		k.applyDrops()
	})
}
