package sidecar

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/hold"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// store reads and changes state, reminders and subscriptions of one actor: in its hold
// while an attempt of the actor is in progress here, and at the server otherwise.
// Subscriptions are always at the server. Each change is visible to the next request.
type store struct {
	direct
	subscriptions bool
}

func (s *Sidecar) storeOf(t remote.Target, field string) *store {
	return &store{direct{s, t}, field == kar.FieldSubscriptions}
}

// lockHold returns the locked hold of the actor if an attempt has entered it. If it
// returns nil, the server has all changes.
func (p *store) lockHold(ctx context.Context) (*hold.Hold, error) {
	if p.subscriptions {
		return nil, nil
	}
	if a := p.s.actorOf(p.target); a != nil {
		a.state.Lock()
		if a.state.IsHeld() {
			return &a.state, nil
		}
		a.state.Unlock()
	}
	return nil, p.s.waitDurable(ctx, p.target)
}

func (p *store) entry(ctx context.Context, field, key string) (value []byte, found bool, err error) {
	h, err := p.lockHold(ctx)
	switch {
	case err != nil:
		return nil, false, err
	case h == nil:
		return p.direct.Entry(ctx, field, key)
	}
	defer h.Unlock()
	return h.Entry(ctx, p.direct, field, key)
}

// entries returns a field, in the order of keys.
func (p *store) entries(ctx context.Context, field string) ([]remote.Entry, error) {
	h, err := p.lockHold(ctx)
	switch {
	case err != nil:
		return nil, err
	case h == nil:
		return p.direct.Entries(ctx, field)
	}
	defer h.Unlock()
	return h.Entries(ctx, p.direct, field)
}

// all returns the state, without reminders and subscriptions, in the order of fields and
// keys.
func (p *store) all(ctx context.Context) ([]remote.Entry, error) {
	h, err := p.lockHold(ctx)
	switch {
	case err != nil:
		return nil, err
	case h == nil:
		return p.direct.State(ctx)
	}
	defer h.Unlock()
	return h.State(ctx, p.direct)
}

func (p *store) change(ctx context.Context, changes ...remote.Change) (counts []uint64, err error) {
	// A small body can have more than a frame carries, because each change repeats the name of its submap.
	if size := remote.ChangesSize(changes); size > remote.CompletionBytesMax {
		failed := remote.Failed(http.StatusRequestEntityTooLarge, "the changes are too large: %d bytes, want at most %d", size, remote.CompletionBytesMax)
		p.s.logExcess(p.target, failed.Failure)
		return nil, &refusal{failed}
	}

	switch muted, err := p.s.fence(ctx, p.target); {
	case err != nil:
		return nil, err
	case muted:
		for _, c := range changes {
			p.s.config.Logger.Error("a change is dropped during the deactivation of a stale instance: repeat it if it had another sender",
				"target", p.target.String(), "field", c.Field, "key", c.Key)
		}
		return make([]uint64, len(changes)), nil
	}
	h, err := p.lockHold(ctx)
	switch {
	case err != nil:
		return nil, err
	case h == nil:
		if counts, err = p.direct.change(ctx, changes...); err == nil && !p.subscriptions {
			p.s.noteChanged(p.target)
		}
		return counts, err
	}
	defer h.Unlock()
	return h.Change(ctx, p.direct, changes...)
}

// direct reads and changes an actor at the server.
type direct struct {
	s      *Sidecar
	target remote.Target
}

// refusal is an error from the server.
type refusal struct{ result remote.Result }

func (e *refusal) Error() string { return e.result.Failure }

func (d direct) request(ctx context.Context, r *remote.Request) (*remote.Answer, error) {
	r.Target = d.target
	a, err := doRequest(ctx, d.s.client.Client, r)
	if err == nil && a.Result.Failure != "" {
		err = &refusal{a.Result}
		if a.Result.Status == http.StatusRequestEntityTooLarge {
			d.s.logExcess(d.target, a.Result.Failure)
		}
	}
	return a, err
}

func (d direct) query(ctx context.Context, q remote.Query) (*remote.Answer, error) {
	return d.request(ctx, &remote.Request{Kind: remote.RequestQuery, Query: q})
}

// Entry implements hold.Source.
func (d direct) Entry(ctx context.Context, field, key string) ([]byte, bool, error) {
	a, err := d.query(ctx, remote.Query{Kind: remote.QueryEntry, Field: field, Key: key})
	if err != nil || !a.Found || len(a.Entries) == 0 {
		return nil, false, err
	}
	return a.Entries[0].Value, true, nil
}

// Entries implements hold.Source.
func (d direct) Entries(ctx context.Context, field string) ([]remote.Entry, error) {
	a, err := d.query(ctx, remote.Query{Kind: remote.QueryField, Field: field})
	if err != nil {
		return nil, err
	}
	return a.Entries, nil
}

// State implements hold.Source.
func (d direct) State(ctx context.Context) ([]remote.Entry, error) {
	a, err := d.query(ctx, remote.Query{Kind: remote.QueryState})
	if err != nil {
		return nil, err
	}
	return a.Entries, nil
}

func (d direct) change(ctx context.Context, changes ...remote.Change) ([]uint64, error) {
	r := &remote.Request{Kind: remote.RequestChange, Changes: changes}
	if placed := d.s.actorOf(d.target); placed != nil {
		r.Token = placed.token // only the owner of its log group knows whether the instance is stale
	}
	a, err := d.request(ctx, r)
	if err != nil {
		return nil, err
	}
	if len(a.Counts) != len(changes) {
		return nil, fmt.Errorf("malformed answer: it has %d counts for %d changes", len(a.Counts), len(changes))
	}
	return a.Counts, nil
}
