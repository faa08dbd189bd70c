//go:build integration

package model

import (
	"fmt"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/history"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file interprets the statements about scopes, conditions and labels.

// scoped does one of the statements scope, shield, guard and stop.
func (x *execution) scoped(ctx flowContext, s *script.Node) error {
	switch s.Op {
	case "shield":
		return x.block(ctx.WithoutCancel(), s)
	case "guard":
		return x.guard(ctx, s)
	case "stop":
		if stop := x.stops[s]; stop != nil {
			stop()
		}
		return nil
	}
	inner, stop := scopeOf(ctx, s)
	noteAndStop := func() {
		x.note(ctx, history.Stopped, s, "", nil)
		stop()
	}
	for _, n := range s.All() {
		x.stops[n] = noteAndStop
	}
	err := x.block(inner, s)
	noteAndStop()
	return err
}

func scopeOf(ctx flowContext, s *script.Node) (scope flowContext, stop func()) {
	if s.Has("within") {
		return ctx.WithTimeout(s.Time("within"))
	}
	return ctx.WithCancel()
}

// guard runs a body under the run's only mutex.
func (x *execution) guard(ctx flowContext, s *script.Node) error {
	if _, err := holdfast.When(ctx, func() bool { return !x.guarded }).Await(ctx); err != nil {
		return err
	}
	x.note(ctx, history.Entered, s, x.guarded, nil)
	x.guarded = true
	defer func() { x.guarded = false }()
	return x.block(ctx, s)
}

// poll looks at the oldest async statement.
func (x *execution) poll(ctx flowContext, s *script.Node) {
	if len(x.started) > 0 {
		x.note(ctx, history.Drew, s, x.started[0].future.Ready(ctx), nil)
	}
}

// labelled returns the context of a statement. Each deployment changes all labels.
func (x *execution) labelled(ctx flowContext, s *script.Node) flowContext {
	if !s.Has("label") {
		return ctx
	}
	return ctx.WithLabel(fmt.Sprintf("line %d of version %d", s.Line, x.level))
}
