package world

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/node/quiesce"
	"github.com/holdfast-io/holdfast/internal/node/share"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// process is a running server: a node alone, or one of a cluster.
type process struct {
	life
	quiet    life
	world    *World
	machine  *machine
	number   int        // of this start
	random   *rand.Rand // for its sizes and ids
	program  program.Program
	ingress  *ingress.Ingress
	groups   []*group      // that have not ended
	openings int           // of log groups, so far
	node     *node         // nil: the process is alone, and has one log group
	marks    *marks.Memory // of a process that is alone
	ledger   ledger        // of a node
	search   search
	floor    share.Floor   // see Config.StepBackMax
	hub      *hub          // nil: it has had no log group, or its program has no pools
	paused   time.Duration // end of the current pause
	stopping bool          // fault.GracefulStop has happened
	hold     *quiesce.Hold // nil until then
	stopped  string        // the entity that was parked last, and why
}

// life is the lifetime of a process or of a part of it. Its events wait while the process
// pauses, and are dropped when it is over.
type life struct {
	process   *process
	over      bool
	uncounted bool // its events are not in Result.Events, and no fault of the process comes before them
}

func (l *life) lasts() bool { return !l.over && !l.process.over }

// after plans an event.
func (l *life) after(d time.Duration, do func()) { l.process.world.after(d, l, do) }

// pollEvery is the time between two looks of poll.
const pollEvery = 4 * time.Millisecond

// poll calls next when a condition holds, or when the time is over.
func (l *life) poll(most time.Duration, holds func() bool, next func()) {
	if most <= 0 || holds() {
		next()
		return
	}
	l.after(pollEvery, func() { l.poll(most-pollEvery, holds, next) })
}

func (m *machine) newProcess() *process {
	w := m.world
	w.result.Starts++
	p := &process{world: w, machine: m, number: w.result.Starts, program: w.program}
	p.process, p.quiet, p.random = p, life{process: p, uncounted: true}, w.newRandom(uint64(p.number), 1<<33)
	return p
}

// now returns the time of the process's partitions.
func (p *process) now() msg.Time {
	if p.world.config.StepBackMax == 0 {
		return p.wall()
	}
	return p.floor.Read(p.wall(), p.world.clock)
}

// raiseFloor makes the time of the process no earlier than recovered data, or than that of the other nodes.
func (p *process) raiseFloor(recovered []partition.Recovered) {
	for _, r := range recovered {
		p.floor.Raise(r.Engine.Tables().Time, p.world.clock)
	}
	for other := range p.world.processes {
		p.floor.Raise(other.now(), p.world.clock)
	}
}

// wall returns the time of the process's wall clock.
func (p *process) wall() msg.Time {
	if p.node != nil {
		return p.node.now()
	}
	return p.world.now()
}

// clockChanged lets all log groups look at the clock again.
func (p *process) clockChanged() {
	for _, g := range p.groups {
		g.clockChanged()
	}
}

// tellAny sends an input to a loop that the last fault picks.
func (p *process) tellAny(in partition.Input) {
	if len(p.groups) > 0 {
		g := p.groups[p.world.faults.Details().IntN(len(p.groups))]
		g.tell(p.world.faults.Details().IntN(len(g.loops)), in)
	}
}

func (p *process) newIngress(room func() error, command func(msg.Partition, msg.Command)) {
	p.ingress = ingress.New(ingress.Config{
		Description: p.program.Describe(), Partitions: p.world.config.Partitions, Room: room,
		Command: command, Now: p.now, Nonce: p.random.Uint64(),
	})
}

// boot starts a process that is alone, or returns why it cannot start.
func (p *process) boot() error {
	w := p.world
	flipped := w.flip()
	found, err := w.recover(w.storage, p)
	if err != nil {
		return err
	}
	w.watch.recovered(0, found.epoch, endOf(&found.last))
	w.compareTwins(w.program, "was rebuilt", found.engines)
	if flipped != nil {
		flipped.checkStart(found.last)
	}
	g := p.newGroup(found)
	p.newIngress(g.publisher.Room, g.command)
	suspected, blamed := suspects.Judge(marks.Read(g.host.Marks()))
	first, err := g.startLoops(blamed)
	if err == nil && len(blamed) > 0 {
		err = g.writeBlamed()
	}
	if err != nil {
		return err
	}
	p.marks = marks.New(g.host.Marks())
	p.search.init(p, suspected)
	g.run(first)
	return nil
}

// recovered is the result of recovery.
type recovered struct {
	host    host.Host
	epoch   msg.Epoch
	last    host.Frame
	engines []partition.Recovered
	store   rows.Store
}

// recover acquires the log of a process that is alone, and recovers its partitions.
func (w *World) recover(s storage, p *process) (_ *recovered, err error) {
	found := &recovered{}
	if found.host, err = s.open(); err != nil {
		return nil, err
	}
	if found.epoch, found.last, err = found.host.Log().Acquire(endless{}); err != nil {
		return nil, fmt.Errorf("acquire the log: %w", err)
	}
	if err := w.convert(w.program, found); err != nil {
		return nil, err
	}
	f, err := w.load(w.program, p, found)
	if err == nil {
		found.engines, err = f.DoneAt(&found.last)
	}
	return found, err
}

func (w *World) recoveryOf(code program.Program, h host.Host, epoch msg.Epoch) recovery.Config {
	facts := engine.Facts{Secret: msg.FingerprintOf(fmt.Sprint(w.config.Seed, w.clock, epoch))}
	return recovery.Config{Facts: facts, Host: h, Description: underOneName(code), Limits: w.config.Limits, Rows: w.rowsOf(epoch)}
}

// underOneName describes a program for the checks of its data. A test may give each version of its app another name.
func underOneName(code program.Program) program.Description {
	d := code.Describe()
	d.App = "app"
	return d
}

// load opens the rows and reads the log as a node does, but one partition after the other. The owner is nil
// if the partitions will not run.
func (w *World) load(code program.Program, owner *process, found *recovered) (*recovery.Follower, error) {
	config := w.recoveryOf(code, found.host, found.epoch)
	if owner != nil {
		config.Holds = owner.holds
		config.IsElsewhere = owner.isElsewhere
	}
	r, err := recovery.Begin(config)
	if err != nil {
		return nil, err
	}
	found.store = r.Store()
	for _, p := range found.host.Identity().Owned() {
		if err := r.Load(p); err != nil {
			return nil, err
		}
	}
	f, err := r.Follow(found.last.Number)
	if err != nil {
		return nil, err
	}
	return f, f.ReadOn(func(_ msg.Position, record []byte) error { return f.Fold(record) }, func(*host.Frame) error { return nil })
}

// newGroup makes the committer, the loops and the publisher of a log group, as a node does.
func (p *process) newGroup(found *recovered) *group {
	w, identity := p.world, found.host.Identity()
	loops := min(w.config.Loops, len(found.engines))
	g := &group{life: life{process: p}, recovered: *found, world: w, number: identity.Group, boxes: make([]mailbox, loops), halted: true}
	g.committer = partition.NewCommitter(g.epoch, g.last, g.host.Capabilities().FrameBytesMax)
	config := partition.Config{Buffer: buffer{g}, Foreign: func(p msg.Partition) bool { return !identity.Owns(p) }}
	p.random.IntN(11)         // tests have recorded seeds and stored bytes of worlds that drew a number here
	if w.config.Seed%2 == 1 { // the other seeds keep records that are larger than a frame
		config.Compress = compressed.Compress
	}
	if g.stored = endOf(&g.last); p.node != nil {
		config.Tie = p.node.join(g)
	}
	config.CheckpointBytes = p.publishBytes()
	g.loops = partition.NewLoops(config, loops, w.config.Partitions, g.engines)
	g.publisher = g.newPublisher()
	p.groups = append(p.groups, g)
	p.openings++
	g.executors.init(g)
	g.activities.init(g)
	return g
}

// startLoops lets the loops resume the work of the last opening, and returns their first output.
func (g *group) startLoops(blamed map[msg.Partition][]msg.Fingerprint) (first []*partition.Output, err error) {
	g.process.raiseFloor(g.engines)
	kinds, err := recovery.CheckProgram(g.engines, underOneName(g.process.program), g.now())
	if err != nil {
		return nil, err
	}
	for _, l := range g.loops {
		first = append(first, recovery.Start(l, g.now(), g.epoch, kinds, blamed))
	}
	return first, nil
}

// writeBlamed makes the attempts of blamed inputs durable before any handler runs.
func (g *group) writeBlamed() error {
	g.committer.Want(g.committer.Stats().Appended, 1)
	for {
		work := g.committer.Next(g.now())
		if work.Frame == nil {
			return nil
		}
		if err := g.write(work.Frame, 0); err != nil {
			return fmt.Errorf("write the attempts of blamed inputs: %w", err)
		}
	}
}

// run carries out the first output of the loops, and lets them take turns.
func (g *group) run(first []*partition.Output) {
	g.halted = false
	g.openWorkers()
	for i := range g.loops {
		g.carryOut(i, first[i])
		g.wake(i)
	}
	g.startup(0)
}

// startup makes the startup requests of the log group, from the n-th on. A process that is
// alone then admits others.
func (g *group) startup(n int) {
	if p := g.process; !p.ingress.SendStartup(n, g.host.Identity().Owns, startupWaiter{g, n}) && p.node == nil {
		p.ingress.Open()
	}
}

// startupWaiter gets the reply to the n-th startup request.
type startupWaiter struct {
	group *group
	n     int
}

var _ msg.Waiter = startupWaiter{}

// Answer implements msg.Waiter.
func (s startupWaiter) Answer(r msg.Reply) {
	switch g := s.group; {
	case r.Err == nil:
		g.startup(s.n + 1)
	case g.process.node == nil:
		g.fail(r.Err) // the start of a live node fails, too
	default:
		g.after(startupPause, func() { g.startup(0) })
	}
}
