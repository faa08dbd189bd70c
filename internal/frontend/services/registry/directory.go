package registry

import (
	"context"
	"slices"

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

// Newest returns the id of the newest deployment that has a handler with its sort, or "". It is for accepted
// invocations: new ones are refused if the newest deployment of their service lacks the handler.
func (f *Follower) Newest(t invoke.Target) string {
	for _, d := range slices.Backward(f.Table().Deployments) {
		if h := d.Services[t.Service][t.Handler]; h != nil && h.Sort == t.Sort {
			return d.ID
		}
	}
	return ""
}
