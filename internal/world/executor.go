package world

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/fifo"
	"github.com/holdfast-io/holdfast/internal/marks"
	"github.com/holdfast-io/holdfast/internal/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/world/fault"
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
// the outcome follows later.
type executors struct {
	process *process
	context context.Context
	queue   fifo.Queue[*msg.Turn]
	free    int
	running int // handlers that have not returned
}

func (e *executors) init(p *process) {
	e.process, e.free = p, p.world.config.Executors
	e.context = program.WithLogger(context.Background(), slog.New(slog.DiscardHandler))
	e.context = program.WithRandom(e.context, randomBytes{rand.New(rand.NewPCG(p.world.config.Seed, 1<<37+uint64(p.number)))})
}

func (e *executors) submit(t *msg.Turn) {
	e.queue.Push(t)
	e.dispatch()
}

// dispatch gives queued turns to free executors.
func (e *executors) dispatch() {
	for e.free > 0 && e.queue.Len() > 0 {
		t := e.queue.Pop()
		e.free--
		e.running++
		e.process.world.after(e.process.world.brief(50*time.Microsecond), e.process, func() { e.run(t) })
	}
}

// run runs the handler of a turn and plans its outcome.
func (e *executors) run(t *msg.Turn) {
	w, p := e.process.world, e.process
	clear := p.mark(func(m *marks.Mark) { m.SetTurn(t) })
	outcome := w.runHandler(e.context, t)
	took := w.turnTime(t)
	if w.exits(p, took) {
		return
	}
	w.after(min(took, writeOffAfter), p, func() {
		e.free++ // the handler has returned, or its executor was replaced
		e.dispatch()
	})
	late := took > abandonAfter
	if late {
		w.after(abandonAfter, p, func() { p.command(t.Partition, t.GivenUp()) })
	}
	w.after(took, p, func() {
		clear()
		e.running--
		p.turnDone(t, outcome, late)
		if suspects.OnTrial(t.Trial) {
			p.search.ended(t.Fingerprint())
		}
	})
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
func (p *process) turnDone(t *msg.Turn, o *msg.Outcome, late bool) {
	switch {
	case t.Direct && o.Fault == "" && !o.Panicked && !late:
		t.Waiter.Answer(t.Answer(o))
	case t.Waiter != nil && late:
	default:
		p.command(t.Partition, t.Ended(o))
	}
}

func (e *executors) idle() bool { return e.running == 0 && e.queue.Len() == 0 }

// runHandler runs the handler of a turn. A fault may replace the outcome by a panic.
func (w *World) runHandler(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if t.Mode == msg.ModeWorkflow && w.faults.Happen(fault.Evict) {
		w.trace.Line(w.clock, "fault: the program forgets its workflows")
		w.evictWorkflows()
	}
	before := w.setWorking(&work{turn: t})
	o := w.program.Turn(ctx, t)
	w.working.Store(before)
	m, kind := t.Message, fault.Panic
	if hasCaller := m == nil || m.ID.Number == 0 && m.Kind != msg.MessageTimer || !m.ReplyTo.IsZero(); hasCaller {
		kind = fault.CallPanic
	}
	w.trace.Line(w.clock, "run %d: %s, attempt %d: %s", t.Run, handlerOf(t), t.Attempt, ending(o))
	if t.Attempt > panicsMax || t.Mode == msg.ModeWorkflow || !w.faults.Happen(kind) {
		return o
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
