package executor

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/pace"
)

// This file keeps slow handlers that compute from filling the queues of Go's scheduler. Each is written off, so that
// other kinds go on. Its own kind pauses while such handlers fill the limit of its account.
// See docs/design/overload.md.

// stuckAfter is about the time on a processor after which a handler takes no room: one that never returns must hold up
// only its own entity.
const stuckAfter = time.Second

// labelledContext returns the context of the executor with the label of its current kind, so that a tracer keeps that label.
func (e *executor) labelledContext() context.Context {
	if e.kind != e.lastKind {
		e.changeContext()
	}
	return e.lastContext
}

func (e *executor) changeContext() {
	ctx := e.labelled[e.kind]
	if ctx == nil {
		ctx = e.kind.label.AddTo(e.ctx)
		e.labelled[e.kind] = ctx
	}
	e.lastKind, e.lastContext = e.kind, ctx
}

// countWritten adds to the number of the kind's written-off executors. The caller holds the lock.
func (k *kindQueue) countWritten(by int) {
	k.written += by
	k.account.CountOpen(by)
}

// followSlow looks at an executor that was written off. The caller holds the lock.
func (p *Pool) followSlow(e *executor, age time.Duration) {
	sharers := max(1, e.kind.written/p.config.Executors)
	p.setSlow(e, e.slow && age < min(stuckAfter*time.Duration(sharers), p.config.AbandonAfter))
	if e.kind.paused {
		p.askWhy(e.kind)
	}
}

// setSlow notes whether an executor takes room in the limit of its kind. The caller holds the lock.
func (p *Pool) setSlow(e *executor, slow bool) {
	by := 0
	switch {
	case slow && !e.slow:
		by = 1
	case !slow && e.slow:
		by = -1
	}
	k := e.kind
	e.slow = slow
	k.slow += by
	// A pool without a slow handler of the kind goes on, or other log groups could starve it.
	if paused := k.account.CountSlow(by) && k.slow > 0; paused != k.paused {
		p.queue.setPaused(k, paused)
		p.waiting.Store(int32(p.queue.Len()))
		p.wakeNext()
	}
}

// askWhy finds out whether a slow handler waits or computes, if turns depend on that. The watchdog does not wait for the
// answer. The caller holds the lock.
func (p *Pool) askWhy(k *kindQueue) {
	if k.account.Waits() {
		k.blockedAt = p.queue.now()
	}
	if k.account == nil || p.asking || (p.queue.length+p.queue.held == 0 && k.slow <= p.config.Executors) {
		return
	}

	p.asking = true
	go func(paused bool) {
		lag := p.config.Gate.Lag(0)
		// A handler that was only preempted has returned by now.
		if paused || (lag >= pace.QuietLag && k.account.Slow() > p.config.Gate.Processors()) {
			p.config.Gate.Judge()
		}

		p.mu.Lock()
		defer p.mu.Unlock()
		p.asking = false
		if lag < pace.QuietLag && !paused {
			p.queue.blockedAt = p.queue.now()
		}
	}(k.paused)
}

// setPaused takes the turns of a kind out of the order, or puts them back.
func (q *queue) setPaused(k *kindQueue, paused bool) {
	k.paused = paused
	switch {
	case k.length == 0:
	case paused:
		q.unlist(k)
		q.length -= k.length
		q.held += k.length
	default:
		q.list(k)
		q.length += k.length
		q.held -= k.length
	}
}

// readsOf returns the queue for the reads of a paused kind. It pauses only if they are slow themselves.
func (q *queue) readsOf(kind string) *kindQueue {
	name := kind + " reads" // no kind has a space
	if q.kinds.Get(name) == nil {
		k := q.of(kind)
		q.kinds.Set(name, &kindQueue{label: k.label, account: k.account})
	}
	return q.kinds.Get(name)
}
