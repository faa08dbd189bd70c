package world

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// The times of package executor.
const (
	writeOffAfter = 10 * time.Millisecond
	abandonAfter  = time.Minute
	delayMax      = 30 * time.Second // of a handler that fault.Executor delays
	// panicsMax is the last attempt in which a fault makes a handler panic: faults
	// must not use up the attempts of an input.
	panicsMax = 2
)

// executors run handlers, as package executor does on goroutines. The code of a
// handler runs at the beginning of its turn, as its state does not change meanwhile;
// the outcome follows later. Only a timedTurn can wait in the middle of its code.
type executors struct {
	group   *group
	context context.Context
	queue   fifo.Queue[*msg.Turn]
	free    int
	running int          // handlers that have not returned
	timed   []*timedTurn // whose code has not returned, the oldest first

	closed      bool // the process stops, and begins no further turn
	interrupted bool // it has ended the contexts of the running ones

	faulty    map[msg.Ref]string // see noteFault
	withdrawn map[turnID]bool    // see withdraw
}

type turnID struct {
	partition msg.Partition
	run       uint64
}

func (e *executors) init(g *group) {
	e.group, e.free = g, g.world.config.Executors
	e.withdrawn = map[turnID]bool{}
	e.context = program.WithLogger(program.WithAdvice(context.Background(), slog.Default()), slog.New(slog.DiscardHandler))
	e.context = program.WithRandom(e.context, randomBytes{rand.New(rand.NewPCG(g.world.config.Seed, 1<<37+uint64(g.process.number)+uint64(g.process.openings-1)<<40))})
}

func (e *executors) submit(t *msg.Turn) {
	e.queue.Push(t)
	e.dispatch()
}

// withdraw keeps a turn from beginning. It may arrive before its turn, which then still waits for a record.
func (e *executors) withdraw(partition msg.Partition, run uint64) {
	e.withdrawn[turnID{partition, run}] = true
}

// takeWithdrawal reports whether a turn that has left the queue was withdrawn.
func (e *executors) takeWithdrawal(t *msg.Turn) bool {
	found := e.withdrawn[turnID{t.Partition, t.Run}]
	if e.queue.Len() == 0 { // package executor forgets the others, too
		clear(e.withdrawn)
	}
	return found
}

// dispatch gives queued turns to free executors.
func (e *executors) dispatch() {
	for !e.closed && e.free > 0 && e.queue.Len() > 0 {
		t := e.queue.Pop()
		e.running++
		if e.takeWithdrawal(t) {
			e.end(t, t.Withdrawn(), false)
			continue
		}
		e.free--
		e.group.after(e.group.world.brief(50*time.Microsecond), func() {
			e.group.process.markTurn(e.group, t, func(clear func()) { e.run(t, clear) })
		})
	}
}

// run runs the handler of a turn and plans its outcome. Clear clears its mark.
func (e *executors) run(t *msg.Turn, clear func()) {
	if t.Mode == msg.ModeWorkflow && e.group.world.config.timesSteps() {
		e.runTimed(t, clear)
		return
	}
	e.planOutcome(t, e.group.process.runHandler(e.context, t), clear)
}

// planOutcome plans the end of a turn whose code has returned.
func (e *executors) planOutcome(t *msg.Turn, outcome *msg.Outcome, clear func()) {
	w, g := e.group.world, e.group
	w.evidence.noteOutcome(t, outcome)
	e.noteFault(t, outcome)
	took := w.turnTime(t) + w.outlastTimer(t, outcome)
	if w.exits(g.process, took) {
		return
	}
	g.after(min(took, writeOffAfter), func() {
		e.free++ // the handler has returned, or its executor was replaced
		e.dispatch()
	})
	late := took > abandonAfter
	if late {
		g.after(abandonAfter, func() { g.command(t.Partition, t.GivenUp()) })
	}
	g.process.after(took, func() {
		clear()
		if e.interrupted {
			outcome = discarded(t)
		}
		e.end(t, outcome, late)
	})
}

// end passes on the outcome of a turn.
func (e *executors) end(t *msg.Turn, outcome *msg.Outcome, late bool) {
	e.running--
	e.group.turnDone(t, outcome, late)
	if suspects.OnTrial(t.Trial) {
		e.group.process.search.ended(t.Fingerprint())
	}
}

// discarded returns the outcome of a turn that a stop has interrupted, as package executor does.
func discarded(t *msg.Turn) *msg.Outcome {
	return &msg.Outcome{Run: t.Run, Fault: "the server has interrupted the turn", Passing: true}
}

// turnTime returns how long a handler takes.
func (w *World) turnTime(t *msg.Turn) time.Duration {
	took := w.brief(200 * time.Microsecond)
	if w.faults.Happen(fault.Executor) {
		took = w.faults.Time(delayMax)
		w.trace.Line(w.clock, "fault: run %d of partition %d takes %v", t.Run, t.Partition, took)
	}
	if w.faults.Happen(fault.Hang) {
		took = abandonAfter + w.faults.Time(abandonAfter)
		w.trace.Line(w.clock, "fault: run %d of partition %d hangs for %v", t.Run, t.Partition, took)
	}
	return took
}

// turnDone passes on the outcome of a handler, as a node does: it replies to a read
// at once if the state that it saw was durable.
func (g *group) turnDone(t *msg.Turn, o *msg.Outcome, late bool) {
	switch {
	case t.Direct && o.Fault == "" && !o.Panicked && !late:
		g.answerWaiter(t.Waiter, t.Answer(o))
	case t.Waiter != nil && late:
	default:
		g.command(t.Partition, t.Ended(o))
	}
}

func (e *executors) idle() bool { return e.running == 0 && e.queue.Len() == 0 }

// runHandler runs the handler of a turn. A fault may replace the outcome by a panic.
func (p *process) runHandler(ctx context.Context, t *msg.Turn) *msg.Outcome {
	w := p.world
	if t.Mode == msg.ModeWorkflow && w.faults.Happen(fault.Evict) {
		w.trace.Line(w.clock, "fault: the program forgets its workflows")
		evictWorkflows(p.program)
	}
	before := w.setWorking(&work{turn: t, makers: w.makers})
	o := p.program.Turn(ctx, t)
	w.working.Store(before)
	m, kind := t.Message, fault.Panic
	if hasCaller := m == nil || m.ID.Number == 0 && m.Kind != msg.MessageTimer || !m.ReplyTo.IsZero(); hasCaller {
		kind = fault.CallPanic
	}
	w.trace.Line(w.clock, "run %d: %s, attempt %d: %s", t.Run, handlerOf(t), t.Attempt, ending(o))
	if t.Attempt > panicsMax || t.Mode == msg.ModeWorkflow || !w.faults.Happen(kind) {
		return w.lastPanic(t, o)
	}
	w.trace.Line(w.clock, "fault: the handler of run %d panics", t.Run)
	return &msg.Outcome{Run: t.Run, Panicked: true, Err: msg.Errorf(msg.CodePanic, "simulated panic")}
}

// handlerOf describes the target and handler of a turn.
func handlerOf(t *msg.Turn) string {
	if t.Message == nil {
		return "a workflow"
	}
	return t.Message.Target.String() + " " + t.Message.Handler
}

// ending describes how a handler ended.
func ending(o *msg.Outcome) string {
	switch {
	case o.Fault != "":
		return "fault: " + o.Fault
	case o.Err != nil:
		return o.Err.Error()
	}
	return "done"
}
