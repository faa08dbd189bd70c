package proxy

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
)

// This file has the part of a command of a CRDT entity that runs in the goroutine of its client.

// errDeleted has the text of Cloudstate.
var errDeleted = status.Error(codes.Unknown, "Entity deleted")

// Bounds of the messages that wait for one client.
const (
	unreadMax      = 1024
	unreadBytesMax = 16 << 20
)

// watcher is a streamed command that is open. It is safe for its client and its replica.
type watcher struct {
	job     *job
	replica *replica
	id      int64
	unread  chan *committed // closed at the end
	bytes   atomic.Int64    // in unread
	isOver  bool            // unread is closed; only the replica uses it
	err     error           // for the client, once unread is closed
}

func (p *Proxy) runCRDT(ctx context.Context, j *job) error {
	done, w, err := p.startCRDT(ctx, j)
	if errors.Is(err, errDeleted) {
		failure := cloudstate.Result{Code: uint32(codes.Unknown), Failure: status.Convert(err).Message()}
		done, err = p.commit(j, &cloudstate.Commit{Steps: []cloudstate.Step{{Kind: cloudstate.StepResult, Result: failure}}})
	}
	if err != nil {
		return err
	}
	if w == nil {
		return p.deliver(ctx, j, done)
	}
	defer w.leave()
	for done != nil {
		if err := p.deliver(ctx, j, done); err != nil {
			return err
		}
		done, err = w.next(ctx)
	}
	return err
}

// startCRDT runs a command up to the commit of its reply. It returns a watcher if more may follow.
func (p *Proxy) startCRDT(ctx context.Context, j *job) (done *committed, w *watcher, err error) {
	e := j.entity
	if err := e.lock(ctx); err != nil {
		return nil, nil, err
	}
	defer e.unlock()
	err = p.repeat(ctx, j, func(f *function) (err error) {
		if r := e.replica; r == nil || r.function != f || r.hasEnded() {
			e.closeReplica()
			if e.replica, err = p.openReplica(f, e); err != nil {
				return err
			}
		}
		return e.replica.do(func(r *replica) (err error) {
			done, w, err = r.runCommand(j)
			return err
		})
	})
	return done, w, err
}

// closeReplica ends the replica of an entity, if it has one.
func (e *entity) closeReplica() {
	if e.replica != nil {
		_ = e.replica.do(func(*replica) error { return errDisconnected }) // each error ends it
		e.replica = nil
	}
}

// next returns the next message, or nil at the end.
func (w *watcher) next(ctx context.Context) (*committed, error) {
	select {
	case done, ok := <-w.unread:
		if !ok {
			return nil, w.err
		}
		w.bytes.Add(-done.replyBytes())
		return done, nil
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}

// leave cancels the command, unless it has ended.
func (w *watcher) leave() {
	w.replica.report(w.replica.do(func(r *replica) error { return r.cancel(w) }))
}

// push passes a message to the client without waiting for it.
func (w *watcher) push(done *committed) {
	switch {
	case w.isOver:
	case len(w.unread) == unreadMax || w.bytes.Load() > unreadBytesMax:
		w.end(status.Errorf(codes.ResourceExhausted, "the client is %d messages behind: read faster, and call again", len(w.unread)))
	default:
		w.bytes.Add(done.replyBytes())
		w.unread <- done
	}
}

func (w *watcher) end(err error) {
	if !w.isOver {
		w.isOver, w.err = true, err
		close(w.unread)
	}
}

func (c *committed) replyBytes() int64 {
	if c.last == nil || len(c.last.Result.Replies) == 0 {
		return 0
	}
	return int64(c.last.Result.Replies[0].Size())
}
