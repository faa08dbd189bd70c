package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/program"
)

// markWait is how long a run waits for its mark. Then it starts without one: an outage of the
// database must not use up the time of a handler, which would count against its input.
const markWait = 2 * time.Second

// ledger is the program of a cluster's node as its executors and activities call it. It stores
// marks in the cluster when its suspects.Ledger says so.
type ledger struct {
	program.Program
	search  *search
	active  atomic.Bool   // a copy of runs.Active
	changed chan struct{} // wakes store

	stopping       context.Context // ends with the marks of attempts
	unmarkAttempts context.CancelFunc

	mu      sync.Mutex
	runs    suspects.Ledger
	waiting map[suspects.Ticket]chan struct{} // closed when the run may start
}

func newLedger(p program.Program, s *search) *ledger {
	l := &ledger{Program: p, search: s, changed: make(chan struct{}, 1), waiting: map[suspects.Ticket]chan struct{}{}}
	l.stopping, l.unmarkAttempts = context.WithCancel(context.Background())
	return l
}

// takeOver notes the crashes of a log group that the node is about to acquire.
func (l *ledger) takeOver(crashes uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs.TakeOver(l.search.now(), crashes)
	l.active.Store(l.runs.Active())
}

// Turn implements program.Program.
func (l *ledger) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if l.active.Load() {
		defer l.end(l.beginRun(ctx, t.Partition, t.Fingerprint(), t.Trial))
	}
	return l.Program.Turn(ctx, t)
}

// Perform implements program.Program.
func (l *ledger) Perform(ctx context.Context, r *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	if l.active.Load() && !l.search.remote[r.Task.Activity] && l.stopping.Err() == nil {
		ticket := l.beginRun(ctx, r.Partition, r.Fingerprint(), r.Trial)
		defer l.end(ticket)
		defer context.AfterFunc(l.stopping, func() { l.end(ticket) })()
	}
	return l.Program.Perform(ctx, r, heartbeat)
}

// survive is activity.Config.Survived.
func (l *ledger) survive(r *msg.TaskRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs.Survive(r.Fingerprint())
}

// beginRun notes a run, and waits until it may start.
func (l *ledger) beginRun(ctx context.Context, p msg.Partition, input msg.Fingerprint, trial msg.Trial) suspects.Ticket {
	l.mu.Lock()
	ticket, wait := l.runs.Begin(l.search.now(), p, input, trial)
	if !wait {
		l.mu.Unlock()
		return ticket
	}
	stored := make(chan struct{})
	l.waiting[ticket] = stored
	l.mu.Unlock()
	l.wake()
	select {
	case <-stored:
	case <-ctx.Done():
	case <-time.After(markWait):
	}
	return ticket
}

func (l *ledger) end(ticket suspects.Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs.End(ticket)
	delete(l.waiting, ticket)
}

func (l *ledger) wake() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// unmarkEvery is the time after which the mark of an ended run is removed, unless another run
// begins before.
const unmarkEvery = 100 * time.Millisecond

// store keeps the marks in the cluster up to date until ctx ends.
func (l *ledger) store(ctx context.Context, c host.Cluster, logger *slog.Logger) {
	tick := time.NewTicker(unmarkEvery)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.changed:
		}
		tried, err := l.storeNext(ctx, c)
		if !tried {
			continue
		}
		if err != nil && !failing && ctx.Err() == nil {
			logger.Warn("marks were not stored: an input that crashes this node may not be counted", "error", err)
		}
		failing = err != nil
		l.wake()
	}
}

// storeNext stores the next change, if there is one, and starts the runs that wait for it.
func (l *ledger) storeNext(ctx context.Context, c host.Cluster) (tried bool, err error) {
	l.mu.Lock()
	calm := l.runs.Calm(l.search.now())
	l.active.Store(l.runs.Active())
	memory, covered, changed := l.runs.Marks()
	l.mu.Unlock()
	switch {
	case calm:
		err = c.Calm(ctx)
	case changed:
		err = c.Mark(ctx, memory)
	default:
		return false, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for ticket, stored := range l.waiting {
		if calm || ticket <= covered {
			close(stored)
			delete(l.waiting, ticket)
		}
	}
	return true, err
}
