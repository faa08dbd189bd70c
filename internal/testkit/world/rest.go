package world

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// busy describes the work that the processes still have.
func (w *World) busy() string {
	running, jobs := 0, 0
	for g := range w.groups {
		running, jobs = running+g.executors.running, jobs+len(g.jobs)
		for i, l := range g.loops {
			if !l.Idle(g.now()) {
				return fmt.Sprintf("loop %d of log group %d: %+v, %+v", i, g.number, l.Stats(), l.PartitionStats())
			}
		}
	}
	for g := range w.groups {
		if g.workers != nil && !g.workers.Idle() {
			return fmt.Sprintf("attempts wait for workers, or run there: %+v", g.process.hub.table.Status())
		}
	}
	if !w.fleet.idle() {
		return "a worker keeps an attempt that no node knows"
	}
	if !w.Settled() {
		return "a process does not start, or a log group has no lasting owner"
	}
	if w.building() {
		return "a view is being rebuilt"
	}
	if late, kept := w.leftOver(); late+kept > 0 {
		return fmt.Sprintf("%d messages and reminders are due and do not run%s, %d consumed messages are in outboxes", late, w.watch.account.oldestDue(), kept)
	}
	return fmt.Sprintf("%d handlers run, %d jobs of the publisher", running, jobs)
}

// leftOver counts the messages and reminders that are due but have not run, and the
// consumed messages that are still in an outbox.
func (w *World) leftOver() (late, kept int) {
	for _, m := range (State{world: w}).UnderWay() {
		if m.NotBefore <= w.now() {
			late++
		}
	}
	for _, due := range w.watch.reminders {
		if due <= w.now() {
			late++
		}
	}
	for p := range w.twins {
		State{world: w}.engine(msg.Partition(p)).Messages(func(m *msg.Message, waits bool) {
			if !waits && (State{world: w}).engine(m.ID.Destination).HasConsumed(m.ID) {
				kept++
			}
		})
	}
	return late, kept
}

// checkBounds checks that at rest every queue is empty, and that no more answers are
// remembered than there were requests. Messages of a schedule that has just fired may
// not be acknowledged yet.
func (w *World) checkBounds() {
	for g := range w.groups {
		for i, l := range g.loops {
			if s := l.Stats(); s.Held+s.Pending+s.Inputs > 0 {
				w.fail(ByBounds, "loop %d holds at rest: %+v", i, s)
			}
		}
	}
	_, kept := w.leftOver()
	waiting := len(State{world: w}.UnderWay()) + kept
	for p := range w.twins {
		s := State{world: w}.engine(msg.Partition(p)).Stats()
		if most := w.result.Requests + w.result.Records; s.Queued > waiting || s.OutboxMessages > waiting || s.Answers > most {
			w.fail(ByBounds, "partition %d holds at rest, with %d messages under way and at most %d answers: %+v", p, waiting, most, s)
		}
	}
}

// checkTrimmed checks that the log has only frames that the manifest needs.
func (g *group) checkTrimmed() {
	m, _ := host.FilesOf(g.host).Manifest() // the host is open
	needed := slices.MinFunc(m.Checkpoints, func(a, b host.Checkpoint) int { return cmp.Compare(a.Frame, b.Frame) }).Frame
	if oldest := g.host.Log().Oldest(); oldest < needed {
		g.world.fail(ByBounds, "log group %d keeps the frames from %d on, but needs only those from %d on", g.number, oldest, needed)
	}
}
