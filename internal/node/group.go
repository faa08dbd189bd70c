package node

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
	"github.com/holdfast-io/holdfast/internal/node/driver"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/node/pace"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
	"github.com/holdfast-io/holdfast/internal/node/quiesce"
	"github.com/holdfast-io/holdfast/internal/node/share"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Config configures a Node.
type Config struct {
	Host          host.Host
	Program       program.Program
	Logger        *slog.Logger
	Limits        engine.Limits
	Rows          Rows
	Loops         int             // default half of GOMAXPROCS
	Executors     int             // default GOMAXPROCS
	WrittenOffMax int             // handlers that may block at the same time; default 1,000
	AbandonAfter  time.Duration   // time limit of a handler; default 1 min
	ActivitiesMax int             // attempts of activities that run at the same time; default 10,000
	LeaveAfter    time.Duration   // time in which an activity must return after its context has ended; default 1 s
	StuckAfter    time.Duration   // wait for storage after which the node is not ready; default 5 s
	CompactAfter  time.Duration   // from an erasure to its purge, and between two such purges; default 1 h
	CrashPauseEnd time.Time       // of a crash pause, if the last crashes call for one; a ClusterNode has none
	KeepsOldFiles bool            // a bucket keeps the files that a purge has replaced
	BodyBytesMax  int             // default 8 MiB
	Shared        bool            // other nodes may have owned the log before, and their marks may be missing
	KeepFormat    bool            // the data is not raised beyond msg.FormatServedMin, which the last release reads
	Memory        *shortage.Watch // announces shortages of memory; may be nil
	Workers       *live.Hub       // runs the activities of pools; nil: the node runs all
	Scheduler     pace.Scheduler  // nil: no work is held back for the processors
	Clock         *share.Clock    // default one that follows the machine; its owner calls Watch

	// Workflows is the part of Program that keeps runs in memory. It may be nil.
	Workflows program.WorkflowCache

	// MarkHolds reports, without waiting, whether the mark of the program's restore holds data that has not recorded it.
	// It may be nil.
	MarkHolds func() bool

	// Hold keeps workflows and activities back before a stop. It may be nil.
	Hold *quiesce.Hold
	// RebuildView begins the rebuild of a view in all partitions, also in those of other nodes. If it is nil, an index
	// that has changed without a new version is only logged.
	RebuildView func(ctx context.Context, view string) *msg.Error
}

func (c Config) withDefaults() Config {
	partitions := len(c.Host.Identity().Owned())
	if c.Loops == 0 {
		c.Loops = (runtime.GOMAXPROCS(0) + 1) / 2 // the other half is for handlers, callers and the committer
	}
	c.Loops = min(c.Loops, partitions)
	if c.Executors == 0 {
		c.Executors = runtime.GOMAXPROCS(0)
	}
	if c.CompactAfter == 0 {
		c.CompactAfter = time.Hour
	}
	if c.Hold == nil {
		c.Hold = quiesce.New(c.Program.Describe())
	}
	if c.Clock == nil {
		c.Clock = share.NewClock(nil)
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}

// group runs the partitions of a log group: their loops, the committer, executors and
// activities.
type group struct {
	config      Config
	epoch       msg.Epoch
	neighbours  *neighbours  // nil: there is no other log group
	fails       func(error)  // called once when the log has failed; may be nil
	release     func() error // closes the host of a cluster's group
	unlisten    func()       // ends the announcements of Config.Memory
	unhold      func()       // ends those of Config.Hold
	unmark      func()       // see Work.Unmark; set before run
	loops       []*partition.Loop
	buffer      *driver.Buffer
	driver      *driver.Driver
	executors   *executor.Pool
	activities  activities      // set before run
	scope       *activity.Scope // has the attempts of activities
	workers     *live.Scope     // nil without Config.Workers
	search      *search         // set before run
	gate        *pace.Gate      // of the node; set before run
	pooled      program.Program // as executors call it
	publisher   *publisher
	store       rows.Store // nil only if Inventory reads checkpoints
	account     *account   // nil without a budget
	loads       *loads
	partitions  []partition.Recovered
	restoredAt  atomic.Int64 // see recovery.NewKinds; an activation replaces it
	stopping    atomic.Bool  // the store is closed, so its errors are no failures
	announcing  sync.Mutex   // keeps announcements of shortages in order
	raiser      raiser
	activation  *activation // nil unless the group has opened with held data
	revisions   *revisions
	check       *runCheck
	builds      *buildLog
	checking    chan struct{} // has an element while a log group of the node checks runs
	compactor   *compactor    // nil without a store that compacts
	compacting  chan struct{} // has an element while a log group of the node compacts
	conversions *conversions  // of the node
	published   publications
	observed    []observed // by loop
	problems    []problems // by loop
	recovery    Recovery
	prompt      byname.Table[bool]  // kinds whose turns run on the loop
	first       []*partition.Output // by loop: its output of before the first turn
	suspects    []suspects.Suspect
	seized      bool                        // the last owner may have died without leaving marks; if not, only attempts with permits are Inherited
	recovered   map[msg.Partition]msg.Index // the last record of each partition before this epoch

	duty      *duty
	ask       func(context.Context, *msg.Request) msg.Reply // reaches all log groups; nil: there is no other
	observers []Observer                                    // of a ClusterNode

	adoptTime func(data msg.Time) // sets the clock by recovered data; set before open
	unwatch   func()              // ends the calls of wakeLoops

	publishedLast atomic.Bool // see Work.PublishLast
	warned        *sync.Map   // the things of which the node has warned; see warnOfUnrecorded

	// These are set in a cluster.
	busy   *driver.Busy // time in steps and handlers since the last report
	moved  msg.Time
	reason plan.Reason // of that move

	isElsewhere func(msg.Partition) bool // see engine.Config
	holding     sync.Once                // see holdAttempts
	heldUntil   time.Time

	broken  chan struct{} // closed when the log has failed
	failure error         // set before broken is closed
	flushed chan int      // receives each loop whose rows are published
	started chan struct{} // closed when the loops run
	stopped chan struct{} // closed when the loops have ended
}

// activities runs the attempts of a log group: a whole activity.Pool, or a scope of one.
type activities interface {
	Submit([]*msg.TaskRun)
	Interrupt(msg.TaskID)
	Recall(msg.TaskID)
	RecallWaiting(msg.TaskID)
	LacksRoom(msg.TaskID) bool
	RunningFor(msg.TaskID) (time.Duration, bool)
	deadlock.Runner
	Idle() bool
	Close(context.Context) error
}

// activityConfig returns the configuration of a node's pool, without callbacks and marks.
func (c *Config) activityConfig(p program.Program) activity.Config {
	return activity.Config{Program: p, RunningMax: c.ActivitiesMax, LeaveAfter: c.LeaveAfter, Now: c.Clock.Now, Clock: stepClock{c.Clock},
		Logger: c.Logger, StopWait: c.Hold.StopWait, CountAttempts: c.Memory.CountAttempts}
}

// newGate returns the gate of a node, or nil.
func (c *Config) newGate() *pace.Gate {
	return pace.NewGate(c.Program.Describe().Kinds, c.Scheduler, c.Logger)
}

// Recovery holds the counters of a recovery.
type Recovery struct {
	Took            time.Duration
	Checkpoints     int
	Frames, Records uint64
	Entities        int
	Interrupted     int
}

// add returns the counters of two recoveries together.
func (r Recovery) add(o Recovery) Recovery {
	return Recovery{
		Took: max(r.Took, o.Took), Checkpoints: r.Checkpoints + o.Checkpoints,
		Frames: r.Frames + o.Frames, Records: r.Records + o.Records, Entities: r.Entities + o.Entities, Interrupted: r.Interrupted + o.Interrupted,
	}
}

func newGroup(c Config) *group {
	g := &group{
		config: c, broken: make(chan struct{}), flushed: make(chan int, c.Loops), stopped: make(chan struct{}),
		observed: make([]observed, c.Loops), problems: make([]problems, c.Loops), pooled: c.Program, checking: make(chan struct{}, 1),
		compacting: make(chan struct{}, 1), started: make(chan struct{}),
		warned: new(sync.Map), conversions: newConversions(),
	}
	g.raiser.config = &g.config
	if c.Rows.Budget != nil {
		g.account = &account{budget: c.Rows.Budget, partitions: int64(len(c.Host.Identity().Owned()))}
	}
	for _, k := range c.Program.Describe().Kinds {
		if k.Prompt {
			g.prompt.Set(k.Name, true)
		}
	}
	return g
}

// open acquires the log group and recovers its partitions. If another node owns the group,
// yield makes it stop. The caller then calls run, or closes the host.
func (g *group) open(ctx context.Context, yield func(context.Context) error) (err error) {
	defer func() {
		if err != nil {
			g.closeStore()
		}
	}()
	c, begun := g.config, time.Now()
	e, err := g.enter(ctx, yield)
	if err != nil {
		return err
	}
	g.raiser.open(ctx, e.isNew())
	g.holdRestored(e)
	g.warnOfUnrecorded(e.kinds)
	g.logCensus(e.partitions)

	g.epoch, g.partitions, g.recovered = e.epoch, e.partitions, map[msg.Partition]msg.Index{}
	for _, r := range e.partitions {
		g.recovered[r.ID] = r.Engine.Index()
	}
	if g.duty, err = openDuty(g.store, e.partitions, g.now()); err != nil {
		return err
	}
	g.noteOldKey()

	identity := c.Host.Identity()
	loop := partition.Config{CheckpointBytes: c.publishBytes(), Foreign: func(p msg.Partition) bool { return !identity.Owns(p) }}
	g.buffer, loop.Tie = g.neighbours.newBuffer(c.Host, partition.NewCommitter(e.epoch, e.last, c.Host.Capabilities().FrameBytesMax))
	loop.Buffer = g.buffer
	loop.Compress = compressed.Compress
	loop.Jumps = c.Clock.Jumps
	if keys := c.Program.Describe().Keys; keys != nil {
		loop.Encrypt = keys.EncryptRecord
	}
	g.loops = partition.NewLoops(loop, c.Loops, identity.Partitions, e.partitions)

	found, blamed := suspects.Judge(marks.Read(c.Host.Marks()))
	g.suspects, g.recovery.Interrupted = found, len(found)
	g.seized = c.Shared && yield == nil
	g.first, err = g.startLoops(e.epoch, e.kinds, blamed)
	g.recovery.Took = time.Since(begun)
	return err
}

// run starts the goroutines. The executors are started before the loops, which
// submit work to them at once. When the group takes commands, and before the loops start, run
// calls opened.
func (g *group) run(opened func()) {
	c := g.config
	g.driver = driver.New(driver.Config{
		Partitions: c.Host.Identity().Partitions, Loops: g.loops, Buffer: g.buffer, Log: c.Host.Log(),
		Now: c.Clock.Time, Stretch: c.Clock.Stretch, First: g.first, Take: g.handleOutput, Failed: g.fail, Busy: g.busy, Gate: g.gate,
	})
	handlers, _ := divide(c.Host.Marks())
	keys, newMarks := c.Program.Describe().Keys, marks.New
	if keys != nil {
		newMarks = marks.NewHashing
	}
	g.revisions = newRevisions(g)
	g.openRows(g.partitions)
	g.executors = executor.New(executor.Config{
		Program: readingRows{g.pooled}, Executors: c.Executors, WrittenOffMax: c.WrittenOffMax, AbandonAfter: c.AbandonAfter,
		Marks: newMarks(handlers), Logger: c.Logger, NoSpin: c.Host.Identity().Groups > 1,
		Durability: newDurability(g), Clock: stepClock{c.Clock}, Gate: g.gate,
		Done: g.turnEnded, Abandon: func(t *msg.Turn) { g.driver.Command(t.Partition, t.GivenUp()) },
	})
	g.openWorkers() // before the check, whose commands read g.workers
	g.builds, g.compactor = startBuildLog(g), startCompactor(g)
	g.check, g.unlisten = startCheck(g), c.Memory.Listen(g.announceShortage)
	if c.Rows.Budget.IsShort() {
		g.announceShortage(false)
	}
	g.unhold = c.Hold.Listen(g.announceHold)
	g.unwatch = c.Clock.Listen(g.wakeLoops)
	opened()
	g.driver.Start()
	g.raiser.start(func() { g.driver.TellAll(partition.Input{Kind: partition.InputRaised}) })
	close(g.started)
}

// command sends a command to a partition of the group.
func (g *group) command(p msg.Partition, c msg.Command) {
	if !g.gate.IsOpen() && g.gate.Take(g.driver, p, &c, g.now()) {
		return
	}
	if c.Kind == msg.CommandRequest && c.Turn != nil {
		g.driver.Read(p, &c, func(t *msg.Turn) { g.startTurns([]*msg.Turn{t}) })
		return
	}
	if c.Kind == msg.CommandRequest && g.serveHold(c.Request, c.Waiter) {
		return
	}
	if c.Kind == msg.CommandRequest && c.Request.Operation == msg.OperationDetails && !c.Request.Bare {
		c.Waiter = &lookup{g.revisions, p, c.Request.Target, c.Waiter}
	}
	if c.Kind == msg.CommandRequest && c.Request.Operation == msg.OperationPending {
		c.Waiter = &explaining{g, c.Request.Target, c.Request.Holder.Run, c.Waiter}
	}
	if c.Kind == msg.CommandRequest && c.Request.Operation == msg.OperationCompact && g.compactor != nil {
		g.compactor.request(c.Request.Survey, c.Waiter)
		return
	}
	if c.Kind == msg.CommandRequest && c.Request.Operation == msg.OperationFrontend {
		g.respond(c.Request, c.Waiter)
		return
	}
	if c.Kind == msg.CommandRequest && c.Request.Operation == msg.OperationViews {
		defer g.builds.note(c.Request.Payload.Body)
	}
	g.driver.Command(p, c)
}

// divide divides the memory for marks into halves for handlers and activities, so that neither can
// use up the marks of the other.
func divide(memory []byte) (handlers, activities []byte) {
	half := len(memory) / 2 / marks.Bytes * marks.Bytes
	return memory[:half], memory[half:]
}

// turnEnded processes the outcome of a turn, in the goroutine of its executor. If t.Direct is set,
// the caller gets the answer at once, without a loop. If the turn was abandoned before it returned
// (late), the caller has its answer already.
func (g *group) turnEnded(t *msg.Turn, o *msg.Outcome, late bool) {
	g.search.turnEnded(t)
	switch {
	case t.Direct && o.Fault == "" && !o.Panicked && !late:
		ingress.AnswerRead(t, o)
	case t.Waiter != nil && late:
	case late:
		g.driver.Command(t.Partition, t.Ended(o)) // the watchdog may still use the turn
	case g.executors.HasWork():
		g.driver.Command(t.Partition, t.Returned(o))
	default:
		g.driver.Drive(t.Partition, t.Returned(o)) // the executor is idle, so it runs the loop itself
	}
}

// taskEnded processes the outcome of an activity's attempt.
func (g *group) taskEnded(p msg.Partition, o *msg.TaskOutcome) {
	g.search.taskEnded(o)
	g.driver.Command(p, msg.Command{Kind: msg.CommandTask, Task: o})
}

func (g *group) heartbeat(p msg.Partition, o *msg.TaskOutcome) {
	g.driver.Command(p, msg.Command{Kind: msg.CommandHeartbeat, Task: o})
}

// handleOutput carries out the output of a step of a loop, before its next step.
func (g *group) handleOutput(loop int, o *partition.Output) {
	if len(o.Turns) > 0 {
		g.startTurns(o.Turns)
	}
	if len(o.Tasks) > 0 {
		hold := g.config.Hold
		g.search.submitTasks(g, hold.Admit(g.workers.Submit(hold.AdmitToWorkers(o.Tasks))))
	}
	for _, r := range o.Interrupts {
		if !g.workers.Interrupt(r) {
			g.search.interrupt(g, r)
		}
	}
	for _, turn := range o.Withdrawn {
		g.search.withdrawTurn(turn.Input)
		g.executors.Withdraw(turn.Partition, turn.Run)
	}
	for _, b := range o.Probes {
		if next := deadlock.AskRunners(b, g.workers, g.activities); next != nil {
			g.driver.Command(next.To, msg.Command{Kind: msg.CommandProbe, Probe: next})
		}
	}
	for i := range o.Departing {
		g.neighbours.send(&o.Departing[i])
	}
	if o.Erased {
		g.noteErasure()
		g.evictErasedRuns(o.ErasedRuns)
	}
	g.handleRows(loop, o)
	for i := range o.Reports {
		g.logProblems(loop, &o.Reports[i])
	}
	if o.Flushed {
		g.flushed <- loop
	}
	g.publisher.WatchRoom()
	g.observe(loop)
}

// startTurns runs prompt turns that cannot wait for the store, and submits the others. It changes the slice.
func (g *group) startTurns(turns []*msg.Turn) {
	others := turns[:0]
	for _, t := range turns {
		if field.ReadsRows(t.State.Fields) {
			field.Share(t.State.Fields, new(sync.Mutex))
		} else if g.prompt.Get(t.Message.Target.Kind) {
			g.runPrompt(t)
			continue
		}
		others = append(others, t)
	}
	g.search.submitTurns(g, others)
}

// runPrompt runs a prompt turn in the goroutine of its loop. The outcome is the next command of the
// loop.
func (g *group) runPrompt(t *msg.Turn) {
	o := g.config.Program.Turn(context.Background(), t)
	if t.Direct && o.Fault == "" && !o.Panicked {
		ingress.AnswerRead(t, o)
		return
	}
	g.driver.Command(t.Partition, t.Ended(o))
}

// fail handles a failure of the log.
func (g *group) fail(err error) {
	g.failure = err
	close(g.broken)
	g.fails(err)
}
