package attempt

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/frontend/services/fold"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// link has the requests of an attempt to its run.
type link struct {
	ctx               context.Context
	door              pool.Door
	task              *msg.TaskRun
	cursor            *fold.Cursor
	watch, submission call
	held              registry.Held // by the run at the last refresh
}

// call is a request whose reply was not taken yet. The zero value is none.
type call struct {
	reply   chan *msg.Reply
	abandon func()
}

type waiter struct{ reply chan *msg.Reply }

// Answer implements msg.Waiter.
func (w *waiter) Answer(r msg.Reply) {
	select {
	case w.reply <- &r:
	default:
	}
}

func (c call) leave() {
	if c.reply != nil && len(c.reply) == 0 {
		c.abandon()
	}
}

func (l *link) leave() {
	l.watch.leave()
	l.submission.leave()
}

func (l *link) send(r *msg.Request) call {
	w := &waiter{make(chan *msg.Reply, 1)}
	return call{w.reply, l.door.SendHidden(r, w)}
}

// ask sends a request and waits for its reply.
func (l *link) ask(r *msg.Request) (*msg.Reply, error) {
	c := l.send(r)
	select {
	case reply := <-c.reply:
		return reply, errorOf(reply)
	case <-l.ctx.Done():
		c.leave()
		return nil, l.ctx.Err()
	}
}

func errorOf(r *msg.Reply) error {
	if r.Err != nil {
		return r.Err
	}
	return nil
}

// refresh observes the run as it is. No watch is open.
func (l *link) refresh() error {
	r := l.cursor.Watch()
	r.Version, r.Wait = 0, false
	reply, err := l.ask(r)
	if err != nil {
		return err
	}
	l.held = registry.Held{Queues: reply.Permits}
	if reply.Workflow != nil {
		l.held.OfCallers = reply.Workflow.Permits
	}
	return l.cursor.Observe(reply)
}

// changes returns the channel of the next change of the run. Its receiver calls observe.
func (l *link) changes() <-chan *msg.Reply {
	if l.watch.reply == nil {
		l.watch = l.send(l.cursor.Watch())
	}
	return l.watch.reply
}

func (l *link) observe(r *msg.Reply) error {
	l.watch = call{}
	if r.Err != nil {
		return r.Err
	}
	return l.cursor.Observe(r)
}

// submit sends a batch. Only the watch tells whether the run has accepted it.
func (l *link) submit(b *invoke.Batch) {
	l.submission.leave()
	l.submission = l.send(invoke.Request(msg.OperationSubmit, msg.Outgoing{Target: l.task.Target, Handler: invoke.RunBatch, Payload: l.cursor.Seal(b)}))
}

// settle waits until the cursor is settled.
func (l *link) settle() (err error) {
	for err == nil && !l.cursor.Settled() {
		select {
		case r := <-l.changes():
			err = l.observe(r)
		case r := <-l.submission.reply:
			l.submission, err = call{}, errorOf(r)
		case <-l.ctx.Done():
			err = l.ctx.Err()
		}
	}
	return err
}

// pause pauses the run once it has accepted a batch with the reason.
func (l *link) pause(b *invoke.Batch) error {
	l.submit(b)
	if err := l.settle(); err != nil {
		return err
	}
	_, err := l.ask(invoke.Request(msg.OperationPause, msg.Outgoing{Target: l.task.Target}))
	return err
}
