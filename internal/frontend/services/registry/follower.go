package registry

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

const (
	watchTime  = 30 * time.Second       // after it, a watch at an owner that has gone silent is replaced
	watchPause = 250 * time.Millisecond // after an error; a miss does not wait for it
)

// Follower has a recent Table. It is safe for concurrent use.
type Follower struct {
	door    invoke.Door
	known   atomic.Pointer[versioned]
	hasRead atomic.Bool // the table is not just the first, empty one
}

type versioned struct {
	table   *Table
	version msg.Index
}

// NewFollower returns a Follower. It sends nothing yet.
func NewFollower(d invoke.Door) *Follower {
	f := &Follower{door: d}
	f.known.Store(&versioned{table: new(Table)})
	return f
}

// Run watches the registry until ctx ends. It tries again after errors.
func (f *Follower) Run(ctx context.Context) {
	for ctx.Err() == nil {
		before := f.Table()
		watch, cancel := context.WithTimeout(ctx, watchTime)
		after, err := f.read(watch, f.hasRead.Load())
		if err != nil || after == before {
			select {
			case <-watch.Done():
			case <-time.After(watchPause):
			}
		}
		cancel()
	}
}

// Table returns the newest table that has arrived. It does not wait.
func (f *Follower) Table() *Table { return f.known.Load().table }

// Refresh returns a table with all changes that were answered before the call.
func (f *Follower) Refresh(ctx context.Context) (*Table, *msg.Error) { return f.read(ctx, false) }

func (f *Follower) read(ctx context.Context, wait bool) (*Table, *msg.Error) {
	reply := f.door.Do(ctx, &msg.Request{Operation: msg.OperationWatch, Hidden: true, Target: ref, Version: f.known.Load().version, Wait: wait})
	if reply.Err != nil {
		return nil, reply.Err
	}
	if f.hasRead.Load() && reply.Version <= f.known.Load().version {
		return f.Table(), nil
	}
	table, err := tableOf(reply.State)
	if err != nil {
		return nil, msg.Errorf(msg.CodeFailed, "decode the deployments: %v", err)
	}
	for known := f.known.Load(); known.version < reply.Version; known = f.known.Load() {
		f.known.CompareAndSwap(known, &versioned{table, reply.Version})
	}
	f.hasRead.Store(true)
	return f.Table(), nil
}

// Find is Table.Find, with one Refresh after a miss. The error is not_found, or that of the door.
func (f *Follower) Find(ctx context.Context, id, service, handler string) (*Deployment, *Handler, *msg.Error) {
	if d, h := f.Table().Find(id, service, handler); h != nil {
		return d, h, nil
	}
	t, err := f.Refresh(ctx)
	if err != nil {
		return nil, nil, err
	}
	if d, h := t.Find(id, service, handler); h != nil {
		return d, h, nil
	}
	return nil, nil, t.Missing(id, service, handler)
}

// Missing returns the error for a handler that Find has not found.
func (t *Table) Missing(id, service, handler string) *msg.Error {
	switch d, _ := t.Find(id, service, handler); {
	case d != nil:
		return msg.NotFound("service %s has no handler %.100q: see holdfast service list", service, handler)
	case id != "":
		return msg.NotFound("deployment %s was removed, or has lost service %s: register its address again; a restart of the invocation would run all its steps again", id, service)
	}
	return msg.NotFound("service %.100q is not registered: see holdfast service register", service)
}

// Apply stores a change. Afterwards Table has it.
func (f *Follower) Apply(ctx context.Context, c Change) (changed Changed, err *msg.Error) {
	out := msg.Outgoing{Target: ref, Handler: HandlerRegister, Payload: payloadOf(c)}
	if c.Deployment == nil {
		out.Handler = HandlerRemove
	}
	reply := f.door.Do(ctx, invoke.Request(msg.OperationCall, out))
	if reply.Err != nil {
		return changed, reply.Err
	}
	if err := json.Unmarshal(reply.Payload.Body, &changed); err != nil {
		return changed, msg.Errorf(msg.CodeFailed, "decode the reply of the registry: %v", err)
	}
	_, err = f.Refresh(ctx)
	return changed, err
}
