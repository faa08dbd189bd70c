package world

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/world/fault"
	"github.com/holdfast-io/holdfast/internal/world/sim"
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

// start starts the process. If a fault prevents that, it is started again later.
func (w *World) start() {
	if w.process != nil {
		return
	}
	w.result.Starts++
	before := len(w.faults.Done())
	p, err := w.boot()
	if w.storage.doomed() {
		w.endProcess(w.storage.doom())
		return
	}
	switch {
	case err == nil:
		w.process = p
		w.trace.Line(w.clock, "process %d serves: epoch %d, %d records", p.number, p.epoch, p.committer.Stats().Durable)
	case w.excused(err, before):
		w.trace.Line(w.clock, "the process cannot start: %v", err)
		w.endProcess(fault.Crash)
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
	return len(w.faults.Done()) > before || errors.Is(err, sim.ErrStopped)
}

// crash ends the process by a fault.
func (w *World) crash(kind fault.Kind) {
	w.result.Crashes++
	w.trace.Line(w.clock, "fault: %v", kind)
	if kind == fault.Relapse {
		relapse := w.faults.Time(relapseMax)
		w.endProcess(fault.Crash)
		w.after(downMax+relapse, nil, func() {
			if w.process != nil && !w.calm {
				w.trace.Line(w.clock, "fault: a power cut follows the crash")
				w.endProcess(fault.PowerCut)
			}
		})
		return
	}
	w.endProcess(kind)
}

// endProcess ends the process, if there is one, and plans the next start.
func (w *World) endProcess(kind fault.Kind) {
	if w.process != nil {
		w.process.stopGuests()
	}
	w.process = nil
	w.storage.crash(kind)
	w.evictWorkflows()
	w.breakCalls()
	w.after(time.Millisecond+w.brief(downMax-time.Millisecond), nil, w.start)
}

// evictWorkflows makes the program forget the waiting workflows that it has in memory.
func (w *World) evictWorkflows() {
	if program, ok := w.program.(io.Closer); ok {
		_ = program.Close() // the next turn of a workflow replays its journal
	}
}

// restartInOrder stops the process as an operator does, and starts it with the last
// version of the program. It compares the partitions before and after.
func (w *World) restartInOrder() {
	p := w.process
	p.ingress.Stop()
	p.flushing = len(p.loops)
	p.tellAll(inputFlush)
	for p.flushing > 0 || !p.idle() {
		w.step()
		if w.process != p {
			w.fail(ByStart, "the process died without a fault")
		}
	}
	w.compareTwins("lives", p.engines)
	w.checkBounds()
	p.saver.Close()
	p.saver.Last(p.loops)
	if err := p.host.Close(); err != nil {
		w.fail(ByStart, "close the host: %v", err)
	}
	w.process = nil
	w.evictWorkflows()
	w.program, w.upgrades = w.config.last(), len(w.config.Upgrades)
	w.storage.crash(fault.PowerCut) // an orderly end must have synced everything
	w.trace.Line(w.clock, "the process has closed")
	w.start()
}
