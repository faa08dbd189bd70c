package service

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file keeps OnCreate from repeating an activity with AtMostOnce whose outcome is unknown. After a failure, the next
// request runs OnCreate again, and that request may be a retry of which no caller knows.

// onceKey is the key of a *bool in the context of OnCreate: it has started an activity with AtMostOnce.
type onceKey struct{}

// noteOnce notes the start of such an activity, if the run is that of OnCreate.
func (r *Run) noteOnce() {
	if started, ok := r.Value(onceKey{}).(*bool); ok {
		*started = true
	}
}

// create calls OnCreate. It parks the entity in place of an error that leaves the effect of such an activity open.
func (p *Program) create(x *workflow.Context, codec *stateCodec) (state any, err error) {
	started := false
	state, err = codec.options.Create(&Run{x.WithValue(onceKey{}, &started), p})
	if err == nil || !started {
		return state, err
	}

	if rules, _ := x.Entry(); rules.Defaults() && p.errors.Encode(err).Has(msg.CodeOutcomeUnknown) {
		x.FailUnlessReplaying(fmt.Errorf("OnCreate has failed, and its next run would repeat an activity with AtMostOnce that may have taken effect; "+
			"deploy code that handles ErrOutcomeUnknown: %w", err))
	}
	return state, err
}
