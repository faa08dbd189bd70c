package world

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// endless is a context that never ends, for calls that do not wait.
type endless struct{}

var _ context.Context = endless{}

func (endless) Deadline() (time.Time, bool) { return time.Time{}, false }
func (endless) Done() <-chan struct{}       { return nil }
func (endless) Err() error                  { return nil }
func (endless) Value(any) any               { return nil }

const (
	// downMax bounds the time between the death of a process and the next start.
	downMax = 2 * time.Second
	// relapseMax bounds the time between that start and the power cut of fault.Relapse.
	relapseMax = 20 * time.Millisecond
)

// machine runs one process after the other.
type machine struct {
	world   *World
	process *process // nil: none runs

	// Its monotonic clock, which only nodes of a cluster use.
	drift     float64       // 0.1: it goes a tenth too fast
	shown, at time.Duration // its time and the true time when the drift last changed
}

// clock returns the monotonic time of the machine.
func (m *machine) clock() time.Duration {
	since := m.world.clock - m.at
	return m.shown + since + time.Duration(m.drift*float64(since))
}

func (m *machine) setDrift(drift float64) { m.shown, m.at, m.drift = m.clock(), m.world.clock, drift }

// processes yields the processes that run.
func (w *World) processes(yield func(*process) bool) {
	for _, m := range w.machines {
		if m.process != nil && !yield(m.process) {
			return
		}
	}
}

// groups yields the log groups of all processes.
func (w *World) groups(yield func(*group) bool) {
	for p := range w.processes {
		for _, g := range p.groups {
			if !yield(g) {
				return
			}
		}
	}
}

// Settled reports whether each machine runs a process and, in a cluster, each log group is at the
// node where it will stay.
func (w *World) Settled() bool {
	return !slices.ContainsFunc(w.machines, func(m *machine) bool {
		return m.process == nil || m.process.stopping || m.process.node != nil && !m.process.node.settled()
	})
}

// doomed reports whether a process that is alone has died in an operation of its disk.
func (w *World) doomed() bool { return w.storage != nil && w.storage.doomed() }

// start starts a process. If a fault prevents that, it is started again later.
func (m *machine) start() {
	if m.process != nil {
		return
	}
	w, p := m.world, m.newProcess()
	if w.center != nil {
		m.process = p
		p.join()
		return
	}
	before := len(w.faults.Done())
	err := p.boot()
	switch m.process = p; {
	case w.doomed():
		m.endProcess(w.storage.doom())
	case err == nil:
		w.trace.Line(w.clock, "process %d serves: epoch %d, %d records", p.number, p.groups[0].epoch, p.groups[0].committer.Stats().Durable)
	case w.excused(err, before):
		w.trace.Line(w.clock, "the process cannot start: %v", err)
		m.endProcess(fault.Crash)
	default:
		w.fail(ByStart, "the process cannot start: %v", err)
	}
}

// excused reports whether faults explain an error of a start. Before is the number of
// faults before the start.
func (w *World) excused(err error, before int) bool {
	switch {
	case errors.Is(err, host.ErrCorrupt), errors.Is(err, host.ErrIncompatible):
		return false
	case errors.Is(err, host.ErrFull):
		return !w.calm
	}
	return len(w.faults.Done()) > before || errors.Is(err, simdisk.ErrStopped)
}

// crash ends the process by a fault.
func (m *machine) crash(kind fault.Kind) {
	w := m.world
	w.result.Crashes++
	w.trace.Line(w.clock, "fault: %v", kind)
	if kind == fault.Relapse {
		relapse := w.faults.Time(relapseMax)
		m.endProcess(fault.Crash)
		w.after(downMax+relapse, nil, func() {
			if m.process != nil && !w.calm {
				w.trace.Line(w.clock, "fault: a power cut follows the crash")
				m.endProcess(fault.PowerCut)
			}
		})
		return
	}
	m.endProcess(kind)
}

// endProcess ends the process, and plans the next start.
func (m *machine) endProcess(kind fault.Kind) {
	w := m.world
	m.stop(kind)
	w.after(time.Millisecond+w.brief(downMax-time.Millisecond), nil, m.start)
}

// stop ends the process. After a power cut, other machines do not notice it at once.
func (m *machine) stop(kind fault.Kind) {
	p := m.process
	p.end()
	m.process = nil
	if n := p.node; n != nil {
		n.line("ends")
		n.session.End(kind == fault.PowerCut)
		n.mesh.End(kind == fault.PowerCut)
	} else {
		m.world.storage.crash(kind)
	}
	m.world.breakCalls(p)
}

// pause lets a process stand still.
func (p *process) pause(length time.Duration) {
	w := p.world
	p.paused = w.clock + length
	w.trace.Line(w.clock, "fault: the process pauses for %v", length)
	if n := p.node; n != nil {
		n.line("pauses")
		n.mesh.Pause(length)
		n.session.Hinder(length)
	}
}

// end drops the events and the coroutines of a process.
func (p *process) end() {
	p.over = true
	p.hub.end()
	for _, g := range p.groups {
		g.end()
	}
	evictWorkflows(p.program)
}

// evictWorkflows makes a program forget the waiting workflows that it has in memory.
func evictWorkflows(p program.Program) {
	if closer, ok := p.(io.Closer); ok {
		_ = closer.Close() // the next turn of a workflow replays its journal
	}
}

// crashAll ends all processes by a fault.
func (w *World) crashAll(kind fault.Kind) {
	for p := range w.processes {
		p.machine.crash(kind)
	}
}

// Deploy deploys the next of Config.Upgrades soon, as fault.Upgrade does. It reports false if none is left.
func (w *World) Deploy() bool {
	if w.upgrades == len(w.config.Upgrades) {
		return false
	}
	w.after(0, nil, func() {
		if w.upgrades < len(w.config.Upgrades) {
			w.upgrade()
		}
	})
	return true
}

func (w *World) upgrade() {
	w.crashAll(fault.Upgrade)
	w.program = w.config.Upgrades[w.upgrades]
	w.upgrades++
	if w.config.Upgraded != nil {
		w.config.Upgraded(w.upgrades, State{world: w})
	}
}

// stepUntil runs events without faults until a condition holds.
func (w *World) stepUntil(holds func() bool) {
	for end := w.clock + w.config.Bound; !holds(); w.step() {
		if w.clock > end {
			w.fail(ByLiveness, "a start or stop has not ended after %v: %s", w.config.Bound, w.busy())
		}
	}
}

// restartInOrder stops all processes as an operator does, and starts them with the last
// version of the program. It compares the partitions before and after.
func (w *World) restartInOrder() {
	for g := range w.groups {
		if g.process.node == nil {
			g.process.ingress.Stop()
		}
		g.flushing = len(g.loops)
		g.tellAll(inputFlush)
	}
	starts := w.result.Starts
	if w.stepUntil(w.idle); w.result.Starts > starts {
		w.fail(ByStart, "a process died without a fault")
	}
	w.checkBounds()
	for g := range w.groups {
		g.close()
	}
	for p := range w.processes {
		if p.node != nil {
			p.node.session.Quit()
		}
		p.machine.stop(fault.PowerCut) // an orderly end must have synced everything
		w.trace.Line(w.clock, "the process has closed")
	}
	w.program, w.upgrades = w.config.last(), len(w.config.Upgrades)
	for _, m := range w.machines {
		m.start()
	}
	w.stepUntil(func() bool { return w.Settled() && !w.building() })
	w.compareLiveViews()
	w.compareLiveRunIndexes()
}

// close closes an idle log group after its last publication.
func (g *group) close() {
	w := g.world
	w.compareTwins(g.process.program, "lives", g.engines)
	if g.process.node != nil {
		g.checkTrimmed()
	}
	if err := g.host.Close(); err != nil {
		w.fail(ByStart, "close the host: %v", err)
	}
}
