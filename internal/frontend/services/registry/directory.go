package registry

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

var _ invoke.Directory = (*Follower)(nil)

// Callee implements invoke.Directory.
func (f *Follower) Callee(a invoke.Address) (invoke.Callee, *msg.Error) {
	if !f.hasRead.Load() {
		return invoke.Callee{}, invoke.ErrNotRead
	}
	t, service := f.Table(), a.Target().Service
	_, h := t.Find("", service, a.Handler)
	if h == nil {
		return invoke.Callee{}, t.Missing("", service, a.Handler)
	}
	return invoke.Callee{Address: a, Sort: h.Sort, NeedsInput: h.NeedsInput, TakesJSON: h.TakesJSON}, nil
}

// Update implements invoke.Directory.
func (f *Follower) Update(ctx context.Context) *msg.Error {
	_, err := f.Refresh(ctx)
	return err
}
