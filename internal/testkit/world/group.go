package world

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// group is one opening of a log group. It does with events what a live node does with
// goroutines.
type group struct {
	life
	recovered
	causes
	world      *World
	number     uint16
	committer  *partition.Committer
	loops      []*partition.Loop
	boxes      []mailbox // by loop
	publisher  *recovery.Publisher
	jobs       []job         // of the publisher
	saving     bool          // the next job is planned
	writing    bool          // a frame is being written
	commitAt   time.Duration // when the next look of the committer is planned; 0: it is not
	executors  executors
	activities activities
	workers    *pools.Group      // nil: the program has no pools
	guests     []*guest          // of activities that have begun
	tickets    []suspects.Ticket // of its runs in the ledger of a node
	failed     bool              // the log has failed
	halted     bool              // its loops have not started, or have stopped
	flushing   int               // loops that wait for their last publication
	settling   *settling         // nil before the first call of settle
}

func (g *group) now() msg.Time { return g.process.now() }

// deposed reports whether the log group has a newer epoch. No further record of this opening
// becomes durable then, so the watch ignores them.
func (g *group) deposed() bool {
	return g.epoch != g.world.watch.logs[g.number].epoch || g.process.node.rewound()
}

// owner returns the loop of a partition.
func (g *group) owner(n msg.Partition) int { return int(n) / g.world.config.Groups % len(g.loops) }

// end drops all events of the opening.
func (g *group) end() {
	if !g.over {
		g.countRows()
	}
	g.over = true
	g.closeWorkers()
	g.stopGuests()
	g.executors.killSteps()
}

// mailbox has the inputs of a loop, which its next turn takes.
type mailbox struct {
	inputs []partition.Input
	awake  bool          // a turn is planned
	wakeAt time.Duration // when the loop wakes up by itself; 0: never
}

// job is one task of the publisher; one field after loop is set.
type job struct {
	loop    int
	batch   partition.Batch
	reasons partition.Reason
}

// Inputs that the world makes itself.
var (
	inputCheckpoint = partition.Input{Kind: partition.InputCheckpoint}
	inputFlush      = partition.Input{Kind: partition.InputFlush}
	inputNudge      = partition.Input{Kind: partition.InputNudge}
)

// buffer is the open buffer of the loops. The watch sees every record.
type buffer struct{ *group }

var _ partition.Buffer = buffer{}

func (b buffer) Reserve(n int) bool                { return b.committer.Reserve(n) }
func (b buffer) Want(position msg.Position, n int) { b.committer.Want(position, n) }
func (b buffer) Frame() msg.FrameNumber            { return b.committer.Frame() }

func (b buffer) Append(now msg.Time, record []byte) msg.Position {
	position := b.committer.Append(now, record)
	if !b.doomed() {
		b.world.watch.append(position, record)
	}
	return position
}

// command sends a command to the loop of its partition.
func (g *group) command(n msg.Partition, c msg.Command) {
	c.Waiter = g.explaining(&c)
	g.world.evidence.noteCommand(&c)
	g.tell(g.owner(n), partition.Input{Kind: partition.InputCommand, Partition: n, Command: c})
}

// wakeTime bounds the time that a loop takes to wake up.
const wakeTime = 20 * time.Microsecond

// tell sends an input to a loop.
func (g *group) tell(loop int, in partition.Input) {
	b := &g.boxes[loop]
	b.inputs = append(b.inputs, in)
	g.wake(loop)
}

func (g *group) tellAll(in partition.Input) {
	for i := range g.boxes {
		g.tell(i, in)
	}
}

// clockChanged lets the loops and the committer look at the clock again.
func (g *group) clockChanged() {
	g.tellAll(inputNudge)
	g.commitSoon()
}

// wake plans a turn of a loop.
func (g *group) wake(loop int) {
	if b := &g.boxes[loop]; !b.awake {
		b.awake = true
		g.after(g.world.brief(wakeTime), func() { g.turn(loop) })
	}
}

// turn gives a loop its inputs, and runs a turn if the loop is ready then.
func (g *group) turn(i int) {
	b, l := &g.boxes[i], g.loops[i]
	if b.awake = false; g.halted {
		return
	}
	for n := range b.inputs {
		l.Push(b.inputs[n])
	}
	clear(b.inputs)
	b.inputs = b.inputs[:0]
	ready, wait := l.Ready(g.now())
	if ready {
		g.carryOut(i, l.Turn(g.now(), 1<<g.world.random.IntN(9)))
		ready, wait = l.Ready(g.now())
	}
	switch {
	case ready:
		g.wake(i)
	case wait > 0:
		g.wakeAt(i, g.world.clock+wait)
	}
}

// wakeAt plans a turn for a time, unless an earlier one is planned.
func (g *group) wakeAt(loop int, at time.Duration) {
	b := &g.boxes[loop]
	if b.wakeAt > g.world.clock && b.wakeAt <= at {
		return
	}
	b.wakeAt = at
	g.after(at-g.world.clock, func() {
		if b.wakeAt == at {
			b.wakeAt = 0
		}
		g.wake(loop)
	})
}

// noteReports notes parked entities and dead letters.
func (g *group) noteReports(reports []msg.Reply) {
	for n := range reports {
		for _, parked := range reports[n].Parked {
			g.world.trace.Line(g.world.clock, "%s is parked: %s", parked.Target, parked.Reason)
			g.process.stopped = fmt.Sprintf("; %s is parked: %s", parked.Target, parked.Reason)
		}
		for _, letter := range reports[n].DeadLetters {
			g.world.trace.Line(g.world.clock, "%s %s is a dead letter: %s", letter.Message.Target, letter.Message.Handler, letter.Reason)
		}
	}
}

// carryOut carries out the output of a turn, as the live driver and the node do.
func (g *group) carryOut(i int, out *partition.Output) {
	if !g.doomed() {
		g.world.watch.output(out)
	}
	if out.Appended {
		g.commitSoon()
	}
	g.noteReports(out.Reports)
	for n := range out.Routed {
		r := &out.Routed[n]
		g.tell(g.owner(r.Partition), partition.Input{
			Kind: partition.InputCommand, Partition: r.Partition, Command: r.Command, Cause: r.Cause})
	}
	for n := range out.Departing {
		r := &out.Departing[n]
		if r.Tied != 0 {
			g.pass(r)
			continue
		}
		if !g.process.node.rewound() {
			g.world.watch.departing(&r.Command)
		}
		g.process.node.Command(r.Partition, r.Command)
	}
	for _, t := range out.Turns {
		g.process.search.submitTurn(g, t)
	}
	for _, r := range out.Tasks {
		if !g.submitToWorkers(r) {
			g.process.search.submitTask(g, r)
		}
	}
	for _, r := range out.Interrupts {
		if !g.interruptAtWorkers(r) {
			g.process.search.interrupt(g, r)
		}
	}
	for _, turn := range out.Withdrawn {
		g.process.search.withdrawTurn(turn.Input)
		g.executors.withdraw(turn.Partition, turn.Run)
	}
	g.askRunners(out.Probes)
	g.carryOutRows(i, out)
	if out.Flushed && g.flushing > 0 {
		g.flushing--
	}
	g.publisher.WatchRoom()
	g.saveSoon()
	for _, a := range out.Answers {
		g.answerWaiter(a.Waiter, a.Reply)
	}
}

// answerWaiter gives a waiter its reply.
func (g *group) answerWaiter(to msg.Waiter, r msg.Reply) {
	if n := g.process.node; n != nil && !n.rewound() {
		g.world.watch.answered(r.Invocation, g.epoch)
	}
	if r.Read != nil {
		r = r.Read()
	}
	to.Answer(r)
}

// commitSoon plans a call of commit, unless one is planned soon.
func (g *group) commitSoon() {
	if g.commitAt <= g.world.clock || g.commitAt > g.world.clock+wakeTime {
		g.commitIn(g.world.brief(wakeTime))
	}
}

func (g *group) commitIn(d time.Duration) {
	at := g.world.clock + d
	g.commitAt = at
	g.after(d, func() {
		if g.commitAt == at {
			g.commitAt = 0
			g.commit()
		}
	})
}

// commit does the next work of the committer.
func (g *group) commit() {
	if n := g.process.node; n != nil {
		n.commit()
		return
	}
	if g.writing || g.failed {
		return
	}
	switch work := g.committer.Next(g.now()); {
	case work.Frame != nil:
		g.writing = true
		took := g.world.writeTime()
		g.after(took, func() { g.written(work.Frame, took) })
	case work.Seal:
		g.committer.Sealed()
		if err := g.host.Log().Seal(); err != nil {
			g.fail(err)
		}
	case work.Wait > 0:
		g.commitIn(work.Wait)
	}
}

// writeTime returns how long writing a frame takes.
func (w *World) writeTime() time.Duration {
	if w.faults.Happen(fault.FullDisk) {
		w.trace.Line(w.clock, "fault: the disk is full")
		w.storage.fill()
	}
	took := 50*time.Microsecond + w.brief(100*time.Microsecond)
	if w.faults.Happen(fault.SlowDisk) {
		took *= 100
	}
	if w.faults.Happen(fault.StalledDisk) {
		took += w.faults.Time(10 * time.Second)
		w.trace.Line(w.clock, "fault: the disk stalls for %v", took)
	}
	return took
}

// written writes a frame when the time for it has passed: a process that dies before
// has written nothing or a part of it.
func (g *group) written(f *host.Frame, took time.Duration) {
	g.writing = false
	if err := g.write(f, took); err != nil {
		g.fail(err)
		return
	}
	g.commit()
}

// write makes a frame durable and notes that.
func (g *group) write(f *host.Frame, took time.Duration) error {
	if s, memory := g.world.storage.(*memoryStorage); memory {
		s.failAppend()
	}
	if err := g.host.Log().Append(f); err != nil {
		return err
	}
	g.durable(f, took)
	if !g.world.doomed() {
		g.world.watch.durable(g.number, endOf(f))
	}
	return nil
}

// durable tells the loops and the committer that a frame is durable.
func (g *group) durable(f *host.Frame, took time.Duration) {
	g.tellAll(partition.Input{Kind: partition.InputDurable, Position: endOf(f)})
	g.committer.Written(g.now(), took, f.Hash())
}

// endOf returns the position of the last record up to a frame; 0: there is none.
func endOf(f *host.Frame) msg.Position { return max(f.First+msg.Position(f.Count), 1) - 1 }

// fail stops a process whose log or disk has failed. The process ends soon.
func (g *group) fail(err error) {
	if g.failed {
		return
	}
	g.failed = true
	g.world.trace.Line(g.world.clock, "the process has failed: %v", err)
	g.tellAll(partition.Input{Kind: partition.InputPoisoned, Err: err})
	g.process.ingress.Fail(err)
	g.after(g.world.brief(10*time.Millisecond), func() { g.process.machine.crash(fault.Crash) })
}

// saveSoon plans the next job of the publisher, unless it is planned.
func (g *group) saveSoon() {
	if g.saving || len(g.jobs) == 0 {
		return
	}
	g.saving = true
	g.after(g.world.brief(time.Millisecond), g.save)
}

// save does the oldest job of the publisher.
func (g *group) save() {
	if n := g.process.node; n != nil && n.session.Away() > 0 {
		g.after(n.session.Away(), g.save)
		return
	}
	g.saving = false
	j := g.jobs[0]
	g.jobs = g.jobs[1:]
	if j.batch.Batch != nil {
		g.publisher.Write(j.loop, j.batch)
	} else {
		g.publisher.Request(j.loop, j.reasons)
	}
	g.saveSoon()
}

// idle reports whether nothing runs, nothing is due and every record is durable.
func (g *group) idle() bool {
	if g.failed || g.writing || g.saving || len(g.jobs) > 0 || g.halted || !g.process.search.gate.Idle() || !g.executors.idle() || g.activities.running > 0 || !g.committer.Settled() {
		return false
	}
	if g.workers != nil && !g.workers.Idle() {
		return false
	}
	for i, l := range g.loops {
		if len(g.boxes[i].inputs) > 0 || g.boxes[i].awake || !l.Idle(g.now()) {
			return false
		}
	}
	return true
}
