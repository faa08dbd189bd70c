package pace

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	lookEvery = time.Millisecond
	logEvery  = time.Minute // for each kind
)

// Gate holds back new work while the executors of a node are behind, and releases it as fast as they finish the work
// that has begun. All log groups share it. It is safe for concurrent use, and a nil Gate holds nothing.
type Gate struct {
	processors int
	logger     *slog.Logger
	origin     time.Time
	scheduler  Scheduler
	ledger     ledger
	writes     writes
	queues     byname.Table[*AdmissionQueue]
	all        []*AdmissionQueue
	closed     atomic.Int32 // admission queues that hold calls
	behind     atomic.Int32 // loops
	releasing  sync.WaitGroup

	mu      sync.Mutex
	active  []*AdmissionQueue // release runs while there are any
	calls   map[msg.Waiter]*call
	paced   []string // see SetPaced
	stopped bool
}

// NewGate returns an open gate, or nil without a scheduler. The server's own kinds have limits of their own, and always pass.
func NewGate(kinds []msg.Kind, scheduler Scheduler, logger *slog.Logger) *Gate {
	if scheduler == nil {
		return nil
	}

	g := &Gate{processors: scheduler.Processors(), logger: logger, origin: time.Now(), scheduler: scheduler, calls: map[msg.Waiter]*call{}}
	for _, k := range kinds {
		if !k.Hidden() && !k.Foreign && !k.Prompt {
			l := newAdmissionQueue(g, &k)
			if !l.isWorkflow {
				l.reads = newAdmissionQueue(g, &k)
				l.reads.calls.areReads = true
			}
			g.queues.Set(k.Name, l)
			g.all = append(g.all, l)
		}
	}
	return g
}

func (g *Gate) now() time.Duration { return time.Since(g.origin) }

// Processors returns the number of processors, or 0 for a nil gate.
func (g *Gate) Processors() int {
	if g == nil {
		return 0
	}
	return g.processors
}

// Lag is that of the gate's Scheduler.
func (g *Gate) Lag(sleep time.Duration) time.Duration { return g.scheduler.Lag(sleep) }

// AdmissionQueue returns the admission queue of a kind, or nil.
func (g *Gate) AdmissionQueue(kind string) *AdmissionQueue {
	if g == nil {
		return nil
	}
	return g.queues.Get(kind)
}

// IsOpen reports whether commands need not be offered to Take.
func (g *Gate) IsOpen() bool { return g == nil || g.closed.Load() == 0 }

// Loops gets the calls that a gate releases. Command must not wait, nor call the gate.
type Loops interface {
	Command(msg.Partition, msg.Command)
}

// Take reports whether the gate takes care of a command: a call that has to wait, or the end of its caller's wait.
// Now is the time by the clock of deadlines.
func (g *Gate) Take(to Loops, p msg.Partition, c *msg.Command, now msg.Time) bool {
	if c.Kind == msg.CommandLeave {
		return g.leave(c.Waiter)
	}
	if c.Kind != msg.CommandRequest {
		return false
	}

	r := c.Request
	l := g.queues.Get(r.Target.Kind)
	if l == nil {
		return false
	}

	mode := l.modes[r.Handler]
	waits := r.Operation == msg.OperationCall && (mode == msg.ModeUpdate || mode == msg.ModeWorkflow)
	if mode == msg.ModeRead {
		l = l.reads
		waits = r.Operation == msg.OperationCall || r.Operation == msg.OperationPeek
	}
	if l == nil || !l.closed.Load() {
		return false
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if !l.closed.Load() || !waits || g.calls[c.Waiter] != nil {
		// This request passes, and must not overtake the held calls of its key.
		l.calls.releaseKey(r.Target.Key, nil)
		return false
	}

	held := &call{to: to, partition: p, request: r, waiter: c.Waiter, since: g.now()}
	if r.Deadline > 0 {
		held.limit = max(time.Duration(r.Deadline-now), 1)
	}
	l.calls.add(held)
	return true
}

func (g *Gate) leave(w msg.Waiter) (wasHeld bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.calls[w]
	if c != nil {
		c.line.giveUp(c, g.now())
	}
	return c != nil
}

// NoteBehind notes that the commands of a loop have begun or ceased to pile up.
func (g *Gate) NoteBehind(behind bool) {
	switch {
	case g == nil:
	case behind:
		g.behind.Add(1)
	default:
		g.behind.Add(-1)
	}
}

// SetPaced names the workflows whose activities wait for the processors. More of their runs would only wait, too.
func (g *Gate) SetPaced(kinds []string) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.paced = kinds
	for _, kind := range kinds {
		if l := g.queues.Get(kind); l != nil {
			l.close()
		}
	}
}

// activate lets release look at an admission queue. It reports false after Stop. The caller holds the lock.
func (g *Gate) activate(l *AdmissionQueue) bool {
	if g.stopped {
		return false
	}
	if !l.active.Swap(true) {
		l.taken.Store(0)
		l.busyAt = g.now()
		g.active = append(g.active, l)
		if len(g.active) == 1 {
			g.releasing.Go(g.release)
		}
	}
	return true
}

// release releases some work in each round of Go's scheduler. So the busier the node is, the less begins.
func (g *Gate) release() {
	for more := true; more; {
		var out released
		more = g.look(g.Lag(lookEvery) < QuietLag, &out)

		for _, t := range out.turns {
			t.to.Release(t.turn)
		}
		for _, w := range out.refused {
			w.Answer(msg.Reply{Err: msg.Overloaded()})
		}

		if out.needsCensus {
			g.Judge()
		}
		for _, s := range out.warnings {
			g.logger.Warn("overloaded: new work waits, and calls that would miss their deadlines may be refused",
				"kind", s.Kind, "held_calls", s.Calls, "held_runs", s.Runs, "shedding", s.Shedding,
				"cure", "add processors; if this work does not keep them busy, set --no-overload-control (Config.NoOverloadControl)")
		}
	}
}

// released has the results of a look that are passed on without the lock.
type released struct {
	turns    []heldTurn
	refused  []msg.Waiter // of reads
	warnings []Stats

	needsCensus bool // the room of an admission queue depends on whether its turns wait
}

func (g *Gate) look(quiet bool, out *released) (more bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	for _, l := range g.active {
		l.look(now, quiet, out)
	}
	g.active = slices.DeleteFunc(g.active, func(l *AdmissionQueue) bool { return !l.active.Load() })
	return len(g.active) > 0
}

// Stop releases all work, and holds none afterwards.
func (g *Gate) Stop() {
	if g == nil {
		return
	}
	g.mu.Lock()
	g.stopped = true
	g.mu.Unlock()
	g.releasing.Wait()
}

// Stats has the numbers of a kind.
type Stats struct {
	Kind        string
	Calls, Runs int // that are held
	Shedding    bool
	Shed        uint64
}

// Stats returns the numbers of all kinds.
func (g *Gate) Stats() (list []Stats) {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, l := range g.all {
		s := l.stats(g.now())
		if l.reads != nil {
			reads := l.reads.stats(g.now())
			s.Calls += reads.Calls
			s.Shed += reads.Shed
			s.Shedding = s.Shedding || reads.Shedding
		}
		list = append(list, s)
	}
	return list
}
