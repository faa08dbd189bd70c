package pace

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/census"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file is the admission queue of one kind. The gate looks at it once in each round of Go's scheduler, and each
// look releases the work that fits until the next one. A look is quiet if it has found a free processor.

const (
	// Calls are held once many turns wait for manyTurnsDelay, or a few for fewTurnsDelay. Shorter lines make the batches of the log.
	manyTurns      = 64
	manyTurnsDelay = 50 * time.Millisecond
	FewTurns       = 8 // Waited ignores fewer
	fewTurnsDelay  = 250 * time.Millisecond

	// turnTime is the time of each processor for a workflow's turns between two looks. The loop, the log and the callers take
	// several times as long for them, and each hop of a request waits for all that. Beside other work that makes looks rare, a kind
	// gets a part of their interval.
	turnTime    = 500 * time.Microsecond
	turnParts   = 32
	turnTimeMax = 2 * time.Millisecond
	// updateTime takes their place for an entity, whose calls have only one turn.
	updateTime = 10 * time.Millisecond
	// comingHalfLife is the time after which half of the released calls without a turn are taken to need none, as repeats do.
	comingHalfLife = 100 * time.Millisecond
	comingLooks    = 8 // at least as many lie in that time, because each hop of a call can take a round
	// debtLooks bounds the looks that make up for a wave of turns. Runs advance in waves, one for each write of the log.
	debtLooks = 16
	// burstMax bounds the work of a look for each processor: a loop takes as many commands in a turn.
	burstMax = 256

	// Without any room, a little work begins after these times, so that none starves.
	trickleEvery      = 25 * time.Millisecond
	pacedTrickleEvery = 250 * time.Millisecond

	calmAfter = 250 * time.Millisecond // without a wait, after which work passes again
	warnAfter = 5 * time.Second        // of waiting without a break
)

// AdmissionQueue is the part of a gate for one kind. Executors report to it the turns that its work causes: those of calls at an
// entity, and all turns of a workflow. The reads of an entity have an admission queue of their own, so they pass its updates.
type AdmissionQueue struct {
	gate       *Gate
	kind       string
	account    *Account
	modes      map[string]msg.Mode // by handler
	isWorkflow bool
	reads      *AdmissionQueue // nil: this is one, or that of a workflow
	probeEvery uint32          // calls

	queued  atomic.Int32 // turns that wait for an executor
	taken   atomic.Int32 // since the last look
	arrived atomic.Int32 // turns of calls since the last look
	cost    atomic.Int64 // mean time of a turn
	active  atomic.Bool  // runs are held
	closed  atomic.Bool  // calls are held, too

	passed  atomic.Uint32 // calls that were not held
	probing atomic.Bool

	// Under the gate's lock.
	calls         callLine
	starts, wakes fifo.Queue[heldTurn]
	turn          int // counts the turns of those three
	burst         int
	debt          int // turns beyond the time of past looks
	released      int // by the last look
	coming        int // released calls without a turn so far; they may wait for the store
	halvedAt      time.Duration
	looks         int // since then
	lookedAt      time.Duration
	releasedAt    time.Duration
	busyAt        time.Duration // when work was last left waiting
	callsBusyAt   time.Duration // likewise, a call
	waitsSince    time.Duration // 0: the last look has left no work
	warnAt        time.Duration // no warning is due earlier
}

// Executors gets the turns that a gate releases.
type Executors interface{ Release(*msg.Turn) }

type heldTurn struct {
	to   Executors
	turn *msg.Turn
}

func newAdmissionQueue(g *Gate, k *msg.Kind) *AdmissionQueue {
	l := &AdmissionQueue{gate: g, kind: k.Name, modes: map[string]msg.Mode{}, calls: newCallLine(g.calls), burst: manyTurns}
	l.account = g.Account(census.OfKind(k.Name))
	l.isWorkflow = k.Form == msg.FormWorkflow
	l.probeEvery = burstMax
	if l.isWorkflow {
		l.probeEvery = manyTurns
	}
	l.cost.Store(int64(turnTime))

	for _, h := range k.Handlers {
		l.modes[h.Name] = h.Mode
		for _, alias := range h.Aliases {
			l.modes[alias] = h.Mode
		}
	}
	return l
}

// Of returns the admission queue of a kind that hears of a turn, or nil. The receiver may be nil.
func (l *AdmissionQueue) Of(t *msg.Turn) *AdmissionQueue {
	switch {
	case l == nil, t.Awaited, t.Mode == msg.ModeWorkflow:
		return l
	case t.Waiter != nil:
		return l.reads
	}
	return nil
}

// Queued counts a turn that waits for an executor, and returns their number.
func (l *AdmissionQueue) Queued(t *msg.Turn) int32 {
	switch {
	case l.isWorkflow && !t.Awaited:
	case l.closed.Load():
		l.arrived.Add(1)
	case l.passed.Add(1)%l.probeEvery == 0 && !l.probing.Swap(true):
		go l.probe(l.passed.Load())
	}
	return l.queued.Add(1)
}

// probe closes the admission queue if many calls begin during a long lag. With many connections or log groups, work waits in the
// queues of Go's scheduler and of the loops, and not in those of the executors.
func (l *AdmissionQueue) probe(passed uint32) {
	defer l.probing.Store(false)
	if l.gate.Lag(0) > manyTurnsDelay && l.passed.Load()-passed > manyTurns {
		l.gate.mu.Lock()
		defer l.gate.mu.Unlock()
		l.close()
	}
}

// Taken counts a turn that waits no more. It reports whether the admission queue wants its time.
func (l *AdmissionQueue) Taken() (timed bool) {
	l.queued.Add(-1)
	if !l.active.Load() {
		return false
	}
	l.taken.Add(1)
	return true
}

// Took notes the time of a turn. One that was preempted seems far too long, so each counts only up to a bound.
func (l *AdmissionQueue) Took(took time.Duration) {
	cost := l.cost.Load()
	sample := min(int64(took), 4*cost, int64(pacedTrickleEvery))
	l.cost.Store(max(cost+(sample-cost)/8, int64(time.Microsecond)))
}

// Waited notes how long a turn has waited for busy executors.
func (l *AdmissionQueue) Waited(delay time.Duration) {
	if delay <= manyTurnsDelay || l.closed.Load() {
		return
	}

	queued := l.queued.Load()
	fewWaitLong := queued >= FewTurns && delay > fewTurnsDelay
	if queued > manyTurns || fewWaitLong {
		l.gate.mu.Lock()
		defer l.gate.mu.Unlock()
		l.close()
	}
}

// close begins to hold calls. The caller holds the lock.
func (l *AdmissionQueue) close() {
	if l.gate.activate(l) && !l.closed.Swap(true) {
		l.gate.closed.Add(1)
		l.callsBusyAt = l.gate.now()
	}
}

// Hold reports whether the admission queue keeps a turn that begins or wakes a run for which no caller is known to wait.
func (l *AdmissionQueue) Hold(to Executors, t *msg.Turn) bool {
	// Timers are held sooner than starts, because no client is waiting to send the next one.
	passing := int32(manyTurns)
	if t.Message.Kind == msg.MessageTimer {
		passing = FewTurns
	}
	if !l.active.Load() && l.queued.Load() < passing {
		return false
	}

	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	if !l.gate.activate(l) {
		return false
	}

	if t.Entries == 0 {
		l.starts.Push(heldTurn{to, t})
	} else {
		l.wakes.Push(heldTurn{to, t})
	}
	return true
}

func (l *AdmissionQueue) isSlow() bool { return l.cost.Load() > int64(Slice) }

func (l *AdmissionQueue) held() int { return l.calls.len() + l.starts.Len() + l.wakes.Len() }

// look releases the work for which there is room, and opens the admission queue when none has had to wait for a while.
func (l *AdmissionQueue) look(now time.Duration, quiet bool, out *released) {
	l.calls.shed(now, out)

	// On a busy node, only a census tells whether slow turns compute or wait. Turns that wait cause no lag,
	// so their kind is treated as if a processor were free.
	if !quiet && (l.account.Waits() || l.isSlow()) {
		out.needsCensus = true
	}
	quiet = quiet || l.account.Waits()

	// The warning of overload advises more processors, which would not help turns that wait.
	if quiet && l.isSlow() {
		l.waitsSince = 0
	}

	room := l.room(now, quiet)
	l.lookedAt = now
	l.released = 0
	for l.released < room && l.held() > 0 {
		l.released += l.releaseNext(now, out)
		l.releasedAt = now
	}
	l.noteWaiting(now, out)

	// Calls pass again once none has waited for a while. The looks end only when runs no longer wait either.
	stopped := l.gate.stopped
	if (stopped || now-l.callsBusyAt > calmAfter) && l.closed.Swap(false) {
		l.gate.closed.Add(-1)
	}
	if stopped || now-l.busyAt > calmAfter && !l.closed.Load() {
		l.active.Store(false)
	}
}

// room returns the number of calls and runs that may begin now.
func (l *AdmissionQueue) room(now time.Duration, quiet bool) int {
	g := l.gate
	queued := int(l.queued.Load())
	taken := int(l.taken.Swap(0))
	waited := now - l.releasedAt
	budget := l.budget(now)
	l.countComing(now)

	// Runs advance in waves, one for each write of the log. Turns above the budget become a debt that later
	// looks repay, so a wave does not raise the average rate.
	if quiet {
		l.debt /= 2
	}
	l.debt = min(max(l.debt+taken-budget, 0), debtLooks*budget)

	if g.stopped {
		return math.MaxInt
	}

	// This workflow's activities already wait for a processor, and new runs would only queue behind them.
	// A trickle keeps them from starving. The burst grows from zero afterwards, because the activities of a
	// new run show only some looks later.
	if slices.Contains(g.paced, l.kind) {
		l.burst = 0
		return min(1, int(waited/pacedTrickleEvery))
	}

	// Work that waits in a loop or for the log leaves the processors free, but that is no room: all of it will
	// continue in one wave.
	if waited < trickleEvery && l.isBackedUp(now) {
		return 0
	}

	// Released calls may still wait for the store, and will need their turns afterwards.
	if l.coming > max(budget, manyTurns*g.processors) {
		return 0
	}

	// The slow turns that were released last still compute, perhaps on the executors of other log groups.
	if !quiet && l.isSlow() && waited*time.Duration(g.processors) < time.Duration(l.cost.Load()) {
		return 0
	}

	l.burst = min(l.burst+1+l.burst/8, burstMax*g.processors)
	room := budget - queued - l.debt
	trickleIsDue := (waited >= trickleEvery && taken >= FewTurns) || waited >= pacedTrickleEvery
	switch {
	case quiet && queued < manyTurns*g.processors:
		// A processor is free, so any turns that take long are waiting, and more can begin than last time.
		room = max(room, l.released+g.processors)
	case queued == 0 || trickleIsDue:
		room = max(room, 1)
	}
	return min(room, l.burst)
}

// isBackedUp reports whether work that has begun waits in a loop or for the log, and will need turns afterwards.
func (l *AdmissionQueue) isBackedUp(now time.Duration) bool {
	return l.gate.behind.Load() > 0 || l.isWorkflow && l.gate.writes.areStalled(now)
}

// budget returns the number of turns that fit between two looks.
func (l *AdmissionQueue) budget(now time.Duration) int {
	share := updateTime
	if l.isWorkflow {
		share = min(max(turnTime, (now-l.lookedAt)/turnParts), turnTimeMax)
	}
	return l.gate.processors * min(max(1, int(int64(share)/l.cost.Load())), burstMax)
}

// countComing updates the number of released calls that have had no turn yet; see comingHalfLife.
func (l *AdmissionQueue) countComing(now time.Duration) {
	l.coming = max(l.coming-int(l.arrived.Swap(0)), 0)
	l.looks++
	if now-l.halvedAt >= comingHalfLife && l.looks >= comingLooks {
		l.coming /= 2
		l.halvedAt = now
		l.looks = 0
	}
}

// releaseNext gives the next line its turn, and returns the number of calls and runs that it has released. Runs that
// wake have begun already, so they get every second turn.
func (l *AdmissionQueue) releaseNext(now time.Duration, out *released) int {
	l.turn++
	line := &l.wakes
	switch l.turn % 4 {
	case 0:
		count := l.calls.releaseNext(now)
		l.coming += count
		return count
	case 2:
		line = &l.starts
	}

	if line.Len() == 0 {
		return 0
	}
	out.turns = append(out.turns, line.Pop())
	return 1
}

// noteWaiting notes that a look has left work waiting, and warns of a long wait or of load shedding.
func (l *AdmissionQueue) noteWaiting(now time.Duration, out *released) {
	if l.calls.len() > 0 || l.calls.isShedding(now) {
		l.callsBusyAt = now
	}
	if l.held() == 0 {
		l.waitsSince = 0
		return
	}

	l.busyAt = now
	if l.waitsSince == 0 {
		l.waitsSince = now
	}

	if now >= l.warnAt && (now-l.waitsSince > warnAfter || l.calls.isShedding(now)) {
		l.warnAt = now + logEvery
		out.warnings = append(out.warnings, l.stats(now))
	}
}

func (l *AdmissionQueue) stats(now time.Duration) Stats {
	return Stats{Kind: l.kind, Calls: l.calls.len(), Runs: l.starts.Len() + l.wakes.Len(), Shedding: l.calls.isShedding(now), Shed: l.calls.shedCount}
}
