// Package quiesce holds back the workflows and activities of a server that is about to stop, and waits for those
// that are running. See docs/design/shutdown.md#drain and docs/design/shutdown.md#the-three-phases-of-a-stop.
//
// Invariants:
//
//  1. A hold never ends, so held work needs no queue: it is in the log, where the next owner finds it.
//  2. Work is counted before the hold is read. So Wait waits for all work that was not turned away.
//  3. The work that entities need is never held: their turns, their initialisers, and attempts in sidecars.
//     HoldInitialisers is the exception, for the last moment of a stop.
package quiesce

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Hold is the hold of one server. It is safe for concurrent use.
type Hold struct {
	workflows, initialised, activities byname.Table[bool] // by name

	unrepeatableHeld atomic.Bool  // see HoldUnrepeatable
	initialisersHeld atomic.Bool  // see HoldInitialisers
	drained          atomic.Bool  // see Begin
	stopWait         atomic.Int64 // see Stop

	mu        sync.Mutex // keeps announcements in order
	listeners []*func(drain bool)

	held    atomic.Bool
	running atomic.Int64
	idle    context.Context // ends when nothing runs during the hold
	setIdle context.CancelFunc
}

// New returns the hold for a program. It has not begun.
func New(d program.Description) *Hold {
	h := new(Hold)
	h.idle, h.setIdle = context.WithCancel(context.Background())
	for _, k := range d.Kinds {
		h.workflows.Set(k.Name, k.IsHoldable())
		h.initialised.Set(k.Name, k.Initialised)
	}
	for _, a := range d.Activities {
		h.activities.Set(a.Name, !a.Remote)
	}
	return h
}

// Begin begins the hold of a drain, which also queues nothing for workers. It may be called repeatedly.
func (h *Hold) Begin() {
	h.drained.Store(true)
	h.begin()
}

// Stop begins the hold of a stop, which waits up to a time for running attempts.
func (h *Hold) Stop(wait time.Duration) {
	h.stopWait.Store(int64(wait))
	h.begin()
}

func (h *Hold) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running.Add(1)
	defer h.leave()
	if h.held.Swap(true) {
		return
	}
	for _, announce := range h.listeners {
		(*announce)(h.IsDrain())
	}
}

// Listen calls announce when the hold begins, or at once if it has begun. There is no call after end.
func (h *Hold) Listen(announce func(drain bool)) (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held.Load() {
		announce(h.IsDrain())
	}
	h.listeners = append(h.listeners, &announce)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.listeners = slices.DeleteFunc(h.listeners, func(other *func(bool)) bool { return other == &announce })
	}
}

// IsDrain reports whether Begin was called.
func (h *Hold) IsDrain() bool { return h.drained.Load() }

// StopWait is activity.Config.StopWait. The hold may be nil.
func (h *Hold) StopWait(r *msg.TaskRun) time.Duration {
	if !h.HasBegun() || !h.CoversAttempt(r) {
		return 0
	}
	return time.Duration(h.stopWait.Load())
}

// HoldUnrepeatable holds only the attempts that run at most once, which would lose their outcomes if the stop cut them short.
func (h *Hold) HoldUnrepeatable() { h.unrepeatableHeld.Store(true) }

// HoldInitialisers extends HoldUnrepeatable to the attempts of the initialisers of entities.
func (h *Hold) HoldInitialisers() { h.initialisersHeld.Store(true) }

// Wait waits until the work that was running at Begin has ended, or returns the error of ctx.
func (h *Hold) Wait(ctx context.Context) error {
	select {
	case <-h.idle.Done():
	case <-ctx.Done():
	}
	if h.idle.Err() == nil {
		return ctx.Err()
	}
	return nil
}

func (h *Hold) leave() {
	// Work may enter between the first two reads, while the hold has not begun. The third one sees it.
	if h.running.Add(-1) == 0 && h.held.Load() && h.running.Load() == 0 {
		h.setIdle()
	}
}

// HasBegun reports whether Begin or Stop was called. The hold may be nil.
func (h *Hold) HasBegun() bool { return h != nil && h.held.Load() }

// Covers reports whether the hold applies to the runs of a kind.
func (h *Hold) Covers(kind string) bool { return h.workflows.Get(kind) }

// Holds is engine.Config.Holds. The hold may be nil.
func (h *Hold) Holds(kind string) bool { return h.HasBegun() && h.Covers(kind) }

// CoversAttempt reports whether the hold applies to an attempt.
func (h *Hold) CoversAttempt(r *msg.TaskRun) bool {
	return h.IsOfApplication(r) && (r.Task.Silent || !h.initialised.Get(r.Target.Kind))
}

// IsOfApplication reports whether an attempt is covered, or belongs to the initialiser of an entity.
func (h *Hold) IsOfApplication(r *msg.TaskRun) bool {
	return h.activities.Get(r.Task.Activity) && !strings.HasPrefix(r.Target.Kind, `\`)
}

// IsUnrepeatable reports whether an attempt runs at most once.
func (*Hold) IsUnrepeatable(r *msg.TaskRun) bool { return r.Task.Once != 0 }

// turnsAway reports whether a covered attempt must not begin now.
func (h *Hold) turnsAway(r *msg.TaskRun) bool {
	return h.held.Load() || (r.Task.Once != 0 && h.unrepeatableHeld.Load())
}

// Admit removes the held attempts from a list, before they reach a pool or a worker. Attempts that cannot begin
// stay, because a worker may have their only outcome. The hold may be nil.
func (h *Hold) Admit(runs []*msg.TaskRun) []*msg.TaskRun {
	if h == nil {
		return runs
	}
	return slices.DeleteFunc(runs, func(r *msg.TaskRun) bool {
		return h.turnsAway(r) && h.CoversAttempt(r) && !r.NeverBegins() && r.Task.Once != msg.OnceBegun
	})
}

// Running returns the number of covered attempts and turns that run in the process.
func (h *Hold) Running() int { return int(h.running.Load()) }

// AdmitToWorkers is Admit for attempts that may go to workers. A stop lets those pass: the next owner adopts them, but
// would wait a lease for each one that no worker has.
func (h *Hold) AdmitToWorkers(runs []*msg.TaskRun) []*msg.TaskRun {
	if h.IsDrain() {
		return h.Admit(runs)
	}
	return runs
}

// Turn runs a turn of a workflow, unless the hold has begun since its partition has requested it.
func (h *Hold) Turn(ctx context.Context, p program.Program, t *msg.Turn) *msg.Outcome {
	if !h.Covers(t.Message.Target.Kind) || t.Workflow.Queued { // a start waits until its queue has the claim
		return p.Turn(ctx, t)
	}
	h.running.Add(1)
	defer h.leave()
	if h.held.Load() {
		return &msg.Outcome{Run: t.Run, Fault: "the server is draining", Passing: true}
	}
	return p.Turn(ctx, t)
}

// Perform runs an attempt, unless the hold has begun while it waited in its pool.
func (h *Hold) Perform(ctx context.Context, p program.Performer, r *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	if !h.CoversAttempt(r) && (!h.IsUnrepeatable(r) || !h.initialisersHeld.Load()) {
		return p.Perform(ctx, r, heartbeat)
	}
	h.running.Add(1)
	defer h.leave()
	if h.turnsAway(r) {
		return &msg.TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Fault: "the server is draining", Stopped: true}
	}
	return p.Perform(ctx, r, heartbeat)
}
