package world

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/ingress"
	"github.com/holdfast-io/holdfast/internal/marks"
	"github.com/holdfast-io/holdfast/internal/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/partition"
	"github.com/holdfast-io/holdfast/internal/recovery"
	"github.com/holdfast-io/holdfast/internal/world/fault"
)

// process is a running node. It does with events what a live node does with
// goroutines.
type process struct {
	world  *World
	number int // of this start
	recovered
	committer  *partition.Committer
	loops      []*partition.Loop
	boxes      []mailbox // by loop
	ingress    *ingress.Ingress
	saver      *recovery.Saver
	jobs       []job         // of the saver
	saving     bool          // the next job is planned
	writing    bool          // a frame is being written
	commitAt   time.Duration // when the next look of the committer is planned; 0: it is not
	paused     time.Duration // end of the current pause
	marks      *marks.Memory
	search     search
	executors  executors
	activities activities
	guests     []*guest // of activities that have begun
	failed     bool     // the log has failed
	flushing   int      // loops whose last checkpoints are not complete
	stopped    string   // the entity that was parked last, and why
}

// mailbox has the inputs of a loop, which its next turn takes.
type mailbox struct {
	inputs []partition.Input
	awake  bool          // a turn is planned
	wakeAt time.Duration // when the loop wakes up by itself; 0: never
}

// job is one task of the saver; one of its last three fields is set.
type job struct {
	loop      int
	slice     *partition.Slice
	published *host.Checkpoint
	trim      bool
}

// Inputs that the world makes itself.
var (
	inputCheckpoint = partition.Input{Kind: partition.InputCheckpoint}
	inputFlush      = partition.Input{Kind: partition.InputFlush}
	inputNudge      = partition.Input{Kind: partition.InputNudge}
)

// buffer is the open buffer of the loops. The watch sees every record.
type buffer struct{ *process }

var _ partition.Buffer = buffer{}

func (b buffer) Reserve(n int) bool                { return b.committer.Reserve(n) }
func (b buffer) Want(position msg.Position, n int) { b.committer.Want(position, n) }
func (b buffer) Frame() msg.FrameNumber            { return b.committer.Frame() }

func (b buffer) Append(now msg.Time, record []byte) msg.Position {
	position := b.committer.Append(now, record)
	b.world.watch.append(position, record)
	return position
}

// boot starts a process on the storage, or returns why it cannot start.
func (w *World) boot() (*process, error) {
	flipped := w.flip()
	found, err := w.recover(w.storage)
	if err != nil {
		return nil, err
	}
	p := &process{world: w, number: w.result.Starts, recovered: *found, boxes: make([]mailbox, w.config.Loops)}
	p.committer = partition.NewCommitter(p.epoch, p.last, p.host.Capabilities().FrameBytesMax)
	w.watch.recovered(p.committer.Stats().Durable)
	w.compareTwins("was rebuilt", p.engines)
	if flipped != nil {
		flipped.checkStart(found.last)
	}
	p.assemble()
	return p, p.resumeWork()
}

// recovered is the result of recovery.
type recovered struct {
	host    host.Host
	epoch   msg.Epoch
	last    host.Frame
	engines []partition.Recovered
}

// retainedBytes times 0 to 3 is the memory for ended runs in a world; others are
// archived and read back. In every fourth world that is all of them.
const retainedBytes = 20_000

// recover recovers the partitions as a node does, one after the other.
func (w *World) recover(s storage) (_ *recovered, err error) {
	found := &recovered{}
	if found.host, err = s.open(); err != nil {
		return nil, err
	}
	if found.epoch, found.last, err = found.host.Log().Acquire(endless{}); err != nil {
		return nil, fmt.Errorf("acquire the log: %w", err)
	}
	r, err := recovery.Begin(recovery.Config{Host: found.host, Description: w.program.Describe(), Limits: w.config.Limits,
		Archive: &archive.Memory{BytesMax: int(w.config.Seed%4) * retainedBytes}})
	if err != nil {
		return nil, err
	}
	for _, p := range found.host.Identity().Owned() {
		if err := r.Load(p); err != nil {
			return nil, err
		}
	}
	from, err := r.From(found.last.Number)
	if err != nil {
		return nil, err
	}
	if err := r.Read(from, func(_ msg.Position, record []byte) error { return r.Fold(record) }, func(*host.Frame) error { return nil }); err != nil {
		return nil, err
	}
	found.engines, err = r.Done()
	return found, err
}

// assemble makes the loops, the saver and the ingress, as a node does.
func (p *process) assemble() {
	w := p.world
	details := rand.New(rand.NewPCG(w.config.Seed, 1<<33+uint64(p.number)))
	p.loops = partition.NewLoops(partition.Config{
		Buffer: buffer{p}, CheckpointBytes: 1 << 40, SliceBytes: 64 << details.IntN(11),
	}, w.config.Loops, w.config.Partitions, p.engines)
	p.saver = recovery.NewSaver(p.host, w.config.Loops, p.tell, slog.New(slog.DiscardHandler))
	p.ingress = ingress.New(ingress.Config{
		Description: w.program.Describe(), Partitions: w.config.Partitions, Room: p.saver.Room,
		Command: p.command, Now: w.now, Nonce: details.Uint64(),
	})
}

// resumeWork starts the loops, which resume the work of the last process.
func (p *process) resumeWork() error {
	w := p.world
	kinds, err := recovery.CheckKinds(p.engines, w.program.Describe().Kinds)
	if err != nil {
		return err
	}
	memory := p.host.Marks()
	found, blamed := suspects.Judge(marks.Read(memory))
	first := make([]*partition.Output, len(p.loops))
	for i, l := range p.loops {
		first[i] = recovery.Start(l, w.now(), p.epoch, kinds, blamed)
	}
	if len(blamed) > 0 {
		if err := p.writeBlamed(); err != nil {
			return err
		}
	}
	p.marks = marks.New(memory)
	p.search.init(p, found)
	p.executors.init(p)
	p.activities.init(p)
	for i := range p.loops {
		p.carryOut(i, first[i])
		p.wake(i)
	}
	p.startup(0)
	return nil
}

// startup makes the startup requests of the program, from the n-th on, and then
// admits others.
func (p *process) startup(n int) {
	if !p.ingress.SendStartup(n, startupWaiter{p, n}) {
		p.ingress.Open()
	}
}

// startupWaiter gets the reply to the n-th startup request.
type startupWaiter struct {
	process *process
	n       int
}

var _ msg.Waiter = startupWaiter{}

// Answer implements msg.Waiter.
func (s startupWaiter) Answer(r msg.Reply) {
	if r.Err != nil {
		s.process.fail(r.Err) // the start of a live node fails, too
		return
	}
	s.process.startup(s.n + 1)
}

// writeBlamed makes the attempts of blamed inputs durable before any handler runs.
func (p *process) writeBlamed() error {
	p.committer.Want(p.committer.Stats().Appended, 1)
	for {
		work := p.committer.Next(p.world.now())
		if work.Frame == nil {
			return nil
		}
		if err := p.write(work.Frame, 0); err != nil {
			return fmt.Errorf("write the attempts of blamed inputs: %w", err)
		}
	}
}

func (p *process) owner(n msg.Partition) int { return int(n) % len(p.loops) }

// command sends a command to the loop of its partition.
func (p *process) command(n msg.Partition, c msg.Command) {
	p.tell(p.owner(n), partition.Input{Kind: partition.InputCommand, Partition: n, Command: c})
}

// wakeTime bounds the time that a loop takes to wake up.
const wakeTime = 20 * time.Microsecond

// tell sends an input to a loop.
func (p *process) tell(loop int, in partition.Input) {
	b := &p.boxes[loop]
	b.inputs = append(b.inputs, in)
	p.wake(loop)
}

func (p *process) tellAll(in partition.Input) {
	for i := range p.boxes {
		p.tell(i, in)
	}
}

// clockChanged lets the loops and the committer look at the clock again.
func (p *process) clockChanged() {
	p.tellAll(inputNudge)
	p.commitSoon()
}

// wake plans a turn of a loop.
func (p *process) wake(loop int) {
	if b := &p.boxes[loop]; !b.awake {
		b.awake = true
		p.world.after(p.world.brief(wakeTime), p, func() { p.turn(loop) })
	}
}

// turn gives a loop its inputs, and runs a turn if the loop is ready then.
func (p *process) turn(i int) {
	b, l := &p.boxes[i], p.loops[i]
	b.awake = false
	for n := range b.inputs {
		l.Push(b.inputs[n])
	}
	clear(b.inputs)
	b.inputs = b.inputs[:0]
	ready, wait := l.Ready(p.world.now())
	if ready {
		p.carryOut(i, l.Turn(p.world.now(), 1<<p.world.random.IntN(9)))
		ready, wait = l.Ready(p.world.now())
	}
	switch {
	case ready:
		p.wake(i)
	case wait > 0:
		p.wakeAt(i, p.world.clock+wait)
	}
}

// wakeAt plans a turn for a time, unless an earlier one is planned.
func (p *process) wakeAt(loop int, at time.Duration) {
	b := &p.boxes[loop]
	if b.wakeAt > p.world.clock && b.wakeAt <= at {
		return
	}
	b.wakeAt = at
	p.world.after(at-p.world.clock, p, func() {
		if b.wakeAt == at {
			b.wakeAt = 0
		}
		p.wake(loop)
	})
}

// noteReports notes parked entities and dead letters.
func (p *process) noteReports(reports []msg.Reply) {
	for n := range reports {
		for _, parked := range reports[n].Parked {
			p.world.trace.Line(p.world.clock, "%s is parked: %s", parked.Target, parked.Reason)
			p.stopped = fmt.Sprintf("; %s is parked: %s", parked.Target, parked.Reason)
		}
		for _, letter := range reports[n].DeadLetters {
			p.world.trace.Line(p.world.clock, "%s %s is a dead letter: %s", letter.Message.Target, letter.Message.Handler, letter.Reason)
		}
	}
}

// carryOut carries out the output of a turn, as the live driver and the node do.
func (p *process) carryOut(i int, out *partition.Output) {
	if out.Appended {
		p.commitSoon()
	}
	p.noteReports(out.Reports)
	for n := range out.Routed {
		r := &out.Routed[n]
		p.world.watch.routed(r)
		p.tell(p.owner(r.Partition), partition.Input{
			Kind: partition.InputCommand, Partition: r.Partition, Command: r.Command, Cause: r.Cause})
	}
	for _, t := range out.Turns {
		p.world.watch.turn(t)
		p.search.submitTurn(t)
	}
	for _, r := range out.Tasks {
		p.world.watch.task(r)
		p.search.submitTask(r)
	}
	for _, r := range out.Interrupts {
		p.search.interrupt(r)
	}
	for n := range out.Slices {
		slice := out.Slices[n]
		p.jobs = append(p.jobs, job{loop: i, slice: &slice})
	}
	for n := range out.Published {
		c := out.Published[n]
		p.world.watch.checkpoint(&c)
		p.jobs = append(p.jobs, job{loop: i, published: &c})
	}
	if out.Flushed && p.flushing > 0 {
		p.flushing--
	}
	p.saver.Report(i, p.loops[i])
	if out.Swept {
		p.jobs = append(p.jobs, job{trim: true})
	}
	p.saveSoon()
	for _, a := range out.Answers {
		a.Waiter.Answer(a.Reply)
	}
}

// commitSoon plans a call of commit, unless one is planned soon.
func (p *process) commitSoon() {
	if p.commitAt <= p.world.clock || p.commitAt > p.world.clock+wakeTime {
		p.commitIn(p.world.brief(wakeTime))
	}
}

func (p *process) commitIn(d time.Duration) {
	at := p.world.clock + d
	p.commitAt = at
	p.world.after(d, p, func() {
		if p.commitAt == at {
			p.commitAt = 0
			p.commit()
		}
	})
}

// commit does the next work of the committer.
func (p *process) commit() {
	if p.writing || p.failed {
		return
	}
	switch work := p.committer.Next(p.world.now()); {
	case work.Frame != nil:
		p.writing = true
		took := p.world.writeTime()
		p.world.after(took, p, func() { p.written(work.Frame, took) })
	case work.Seal:
		p.committer.Sealed()
		if err := p.host.Log().Seal(); err != nil {
			p.fail(err)
		}
	case work.Wait > 0:
		p.commitIn(work.Wait)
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
func (p *process) written(f *host.Frame, took time.Duration) {
	p.writing = false
	if err := p.write(f, took); err != nil {
		p.fail(err)
		return
	}
	p.commit()
}

// write makes a frame durable and notes that.
func (p *process) write(f *host.Frame, took time.Duration) error {
	if s, memory := p.world.storage.(*memoryStorage); memory {
		s.failAppend()
	}
	if err := p.host.Log().Append(f); err != nil {
		return err
	}
	p.durable(f)
	p.committer.Written(p.world.now(), took, f.Hash())
	return nil
}

func (p *process) durable(f *host.Frame) {
	position := f.First + msg.Position(f.Count) - 1
	p.tellAll(partition.Input{Kind: partition.InputDurable, Position: position})
	if !p.world.storage.doomed() {
		p.world.watch.durable(position)
	}
}

// fail stops a process whose log or disk has failed. The process ends soon.
func (p *process) fail(err error) {
	if p.failed {
		return
	}
	p.failed = true
	p.world.trace.Line(p.world.clock, "the process has failed: %v", err)
	p.tellAll(partition.Input{Kind: partition.InputPoisoned, Err: err})
	p.ingress.Fail(err)
	p.world.after(p.world.brief(10*time.Millisecond), p, func() { p.world.crash(fault.Crash) })
}

// saveSoon plans the next job of the saver, unless it is planned.
func (p *process) saveSoon() {
	if p.saving || len(p.jobs) == 0 {
		return
	}
	p.saving = true
	p.world.after(p.world.brief(time.Millisecond), p, p.save)
}

// save does the oldest job of the saver.
func (p *process) save() {
	p.saving = false
	j := p.jobs[0]
	p.jobs = p.jobs[1:]
	switch {
	case j.trim:
		p.saver.Trim()
	case j.slice != nil:
		p.saver.Write(j.loop, *j.slice)
	default:
		p.saver.Publish(j.loop, *j.published)
		p.world.result.Published++
		p.world.trace.Line(p.world.clock, "checkpoint of partition %d from %d to %d", j.published.Partition, j.published.Start, j.published.End)
	}
	p.saveSoon()
}

// idle reports whether nothing runs, nothing is due and every record is durable.
func (p *process) idle() bool {
	if p.failed || p.writing || p.saving || len(p.jobs) > 0 || !p.search.gate.Idle() || !p.executors.idle() || p.activities.running > 0 || !p.committer.Empty() {
		return false
	}
	for i, l := range p.loops {
		if len(p.boxes[i].inputs) > 0 || p.boxes[i].awake || !l.Idle(p.world.now()) {
			return false
		}
	}
	return true
}
