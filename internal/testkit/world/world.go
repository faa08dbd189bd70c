package world

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world/datacenter"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
	"github.com/holdfast-io/holdfast/internal/testkit/world/trace"
)

// beginning is when virtual time begins by default: 2026-01-01 in UTC.
const beginning = msg.Time(1_767_225_600 * 1_000_000_000)

// World is a simulated world. One goroutine makes it, adds clients and checks, and runs
// it once.
type World struct {
	config   Config
	agenda   agenda
	clock    time.Duration // since the beginning; never goes back
	skew     time.Duration // of the clock of a node that is alone, or of the database
	skewMax  time.Duration
	overdue  time.Duration // the part of skew that fault.Overdue has caused
	slept    time.Duration // when the last long call of Client.Sleep ends
	passed   time.Duration // when the last call of Client.Pass ends
	lull     lull
	drift    float64          // 0.1: the clock of the node goes a tenth too fast
	cuts     [2]time.Duration // when the network works again, by direction
	random   *rand.Rand       // for durations without faults
	faults   *fault.Source
	storage  storage                // of a process that is alone; nil in a cluster
	center   *datacenter.Datacenter // of a cluster, or nil
	program  program.Program        // the current version
	machines []*machine
	exiting  bool // the running code has called Exit
	watch    watch
	evidence evidence
	permits  permits
	fleet    fleet
	upgrades int     // versions that were deployed after the first
	rewinds  int     // failovers that have lost commits
	twins    []*twin // by partition
	clients  []*Client
	guests   uint64  // so far
	calls    []*call // in progress, oldest first
	checks   []check // of Always and AlwaysRead
	hopes    []check // of Eventually
	ends     []check // of Finally
	calm     bool    // there are no more faults
	begun    bool
	checking string // name of the running check; empty: none
	working  atomic.Pointer[work]
	makers   []string // see work
	trace    trace.Writer
	result   Result
}

// Result is the result of a world.
type Result struct {
	Violation  string  // empty: none
	Checker    Checker // of the violation
	Faults     []fault.Fault
	Occasions  [fault.Count]int // how often each kind of fault could have happened
	CrashPoint int              // events before which the process could have crashed
	Crashes    int
	Stops      int // graceful ones
	Starts     int
	Events     int
	Records    int
	Split      int // records that are larger than a frame
	Accepted   int // messages that had to wait in an inbox
	Attempts   int // inputs with more than one attempt
	Deleted    int // entities
	Requests   int
	Answers    int
	Published  int // manifests
	Loads      int
	Blocked    int            // reads of the store for which a loop has waited
	Evicted    int            // instances
	Rebuilt    int            // partitions that were compared after a start
	ViewRows   int            // that were compared with the states
	Operations int            // calls of More that returned true
	Moved      int            // log groups that a living node has handed over
	Tied       int            // commands that another log group got before their records were durable
	Buried     int            // nodes that were declared dead
	Unfit      int            // times that a node has found a new reason to own no log group
	Overlaps   int            // attempts that began on a worker while the context of another one of their task had not ended
	Awaited    int            // turns that were in a local step when a graceful stop began
	Killed     int            // turns whose log group has ended in a local step
	Fates      [FateCount]int // how often accepted work has ended in each way
	Virtual    time.Duration
	Neglect    time.Duration // see measureNeglect
}

// check is a claim of a test: holds returns an error if the claim is broken.
type check struct {
	name   string
	holds  func(State) error
	reader bool // it sees only what a read would see
	owed   bool // its last run ended where a read would wait
}

// New returns a world. Its nodes start with Run.
func New(c Config) *World {
	c = c.withDefaults()
	w := &World{config: c, program: c.Program, random: rand.New(rand.NewPCG(c.Seed, 1)), trace: trace.Writer{To: c.Trace}}
	w.faults = fault.NewSource(c.Seed, c.Rates, c.Scheduled, c.Only)
	if c.Nodes > 0 {
		w.center = newDatacenter(w)
	} else {
		w.storage = newStorage(w)
	}
	for n := range max(c.Nodes, 1) {
		w.machines = append(w.machines, &machine{world: w, shown: time.Duration(1 + w.newRandom(uint64(n), 1<<39).Int64N(int64(jumpMax)))})
	}
	w.watch.init(w)
	w.permits.world, w.evidence = w, newEvidence()
	return w
}

// Always adds a check that runs each time that records have become durable.
func (w *World) Always(name string, holds func(State) error) {
	w.checks = append(w.checks, check{name: name, holds: holds})
}

// AlwaysRead is Always for a check that sees only what a read would see. Where a read
// would have to wait, because an event is being applied or a workflow has locked an
// entity, the check ends, and runs again when one of these has ended.
func (w *World) AlwaysRead(name string, holds func(State) error) {
	w.checks = append(w.checks, check{name: name, holds: holds, reader: true})
}

// Finally adds a check that runs when every client, request and workflow has ended.
func (w *World) Finally(name string, holds func(State) error) {
	w.ends = append(w.ends, check{name: name, holds: holds})
}

// Eventually adds a check that has to hold some time after the last fault. The world
// goes on until it holds, but not longer than Config.Patience.
func (w *World) Eventually(name string, holds func(State) error) {
	w.hopes = append(w.hopes, check{name: name, holds: holds})
}

// Durable returns the durable state at this moment. The world must not be blind.
func (w *World) Durable() State { return State{world: w} }

// Clock returns the virtual time since the beginning.
func (w *World) Clock() time.Duration { return w.clock }

// TakeTraffic returns the work of a cluster's network and database since the last call.
func (w *World) TakeTraffic() (t datacenter.Traffic) {
	t, w.center.Traffic = w.center.Traffic, t
	return t
}

// now returns the time on the clock of a node that is alone, or of the database.
func (w *World) now() msg.Time { return w.config.Start.Add(w.clock + w.skew) }

// Now returns the true virtual time.
func (w *World) Now() time.Time { return w.config.Start.Add(w.clock).Std() }

// Fail ends the run with a violation. Clients and checks may call it.
func (w *World) Fail(format string, args ...any) { w.fail(ByClient, format, args...) }

// Run runs the world until everything has ended, or up to the first violation. Code
// that blocks in real time is a violation, too: Run leaves its goroutine behind.
func (w *World) Run() Result { return w.guarded(w.run) }

func (w *World) run() (result Result) {
	invariant.Buggify(func(s invariant.Site) bool {
		if !w.faults.Happen(fault.Buggify) {
			return false
		}
		w.trace.Line(w.clock, "fault: %v", s)
		return true
	})
	defer func() {
		invariant.Buggify(nil)
		w.stopClients()
		evictWorkflows(w.program)
		result = w.result
		result.Faults, result.Virtual, result.Fates = w.faults.Done(), w.clock, w.watch.account.fates
		result.CrashPoint = w.faults.Could(fault.Crash)
		for kind := range fault.Count {
			result.Occasions[kind] = w.faults.Could(kind)
		}
	}()
	w.catch(w.live)
	return w.result
}

// catch runs a function and notes the violation that ends it.
func (w *World) catch(run func()) {
	defer func() {
		switch r := recover().(type) {
		case nil:
			return
		case violation:
			w.result.Checker, w.result.Violation = r.checker, r.text
		default:
			w.result.Checker, w.result.Violation = ByInvariant, fmt.Sprintf("%v\n%s", r, debug.Stack())
		}
		w.result.Violation = trace.Text(w.result.Violation)
		w.trace.Line(w.clock, "VIOLATION %s", strings.SplitN(w.result.Violation, "\n", 2)[0])
	}()
	run()
}

// live runs the world from its beginning to its end.
func (w *World) live() {
	w.begun = true
	for _, m := range w.machines {
		m.start()
	}
	for _, c := range w.clients {
		w.after(w.brief(time.Millisecond), nil, c.resume)
	}
	if w.config.Steps > 0 {
		w.liveWithFaults()
		return
	}
	w.runClients()
	if w.config.EndsWithClients && w.clientsDone() && len(w.hopes)+len(w.ends) == 0 {
		w.announceEnd()
		return
	}
	w.endFaults()
	w.comeToRest()
	w.checkFinally()
	w.announceEnd()
	w.restartInOrder()
	w.checkFinally()
}

// announceEnd calls Config.Ending as a check, so that the guard notices if it blocks.
func (w *World) announceEnd() {
	if w.config.Ending == nil {
		return
	}
	_ = w.runCheck(&check{name: "at the end", holds: func(s State) error { // it has no error
		w.config.Ending(s)
		return nil
	}})
}

// comeToRest runs the world until everything has ended and the checks of Eventually
// have held. Reminders and messages for a later time count as ended: only the checks of
// Eventually and Config.AwaitsTimers wait for them.
func (w *World) comeToRest() {
	w.awaitRest()
	end := w.clockAfter(w.config.Patience)
	for !w.hopesHold() {
		if w.stir(); w.clock > end && !w.hopesHold() {
			w.checkWaits()
			w.fail(ByLiveness, "the world has waited for %s: %s%s", trace.Span(w.config.Patience), w.unfinished(), w.impatience())
		}
		w.awaitRest()
	}
	for w.awaitsTimer(end) {
		w.stir()
		w.awaitRest()
	}
}

// awaitRest runs the world until no client, request or message is in progress.
func (w *World) awaitRest() {
	for busy := w.clock; !w.atRest(); {
		if w.clock > max(busy, w.slept)+w.config.Bound {
			w.checkWaits()
			w.checkRetries()
			if w.config.EndsWithClients { // a unit test, which has no faults
				w.fail(ByLiveness, "the test has not ended after %s of virtual time: %s%s", trace.Span(w.clock), w.unfinished(), w.impatience())
			}
			w.fail(ByLiveness, "something has not ended %v after the last fault: %s%s", w.config.Bound, w.unfinished(), w.impatience())
		}
		if w.clientsHaveTime() {
			w.runClients()
			busy = w.clock
		} else {
			w.step()
		}
	}
}

// runClients runs the world while its clients have time.
func (w *World) runClients() {
	for w.clientsHaveTime() {
		w.skipLull()
		w.step()
	}
}

// stir runs a world at rest up to the next event that may change a check. Beats alone change none.
func (w *World) stir() {
	events, end := w.result.Events, w.clock+w.config.Bound/2
	for w.center != nil && w.result.Events == events && w.clock <= end {
		w.skipLull()
		w.step()
	}
	w.step()
}

// liveWithFaults runs Config.Steps events, with faults up to the end. Then it starts the
// process once more, which checks that every durable record is there.
func (w *World) liveWithFaults() {
	for w.result.Events < w.config.Steps {
		w.step()
	}
	w.endFaults()
	w.crashAll(fault.PowerCut)
	w.stepUntil(w.Settled)
}

// eventsMax bounds the events of a world, whose virtual time may stop: a thousand times
// the events of an ordinary one.
const eventsMax = 5_000_000

// step runs the next event.
func (w *World) step() {
	at := 0
	if w.config.script != nil {
		if at = w.choose(); at < 0 {
			w.crashAll(fault.PowerCut)
			return
		}
	}
	e, ok := w.agenda.take(at)
	if !ok {
		w.checkWaits()
		w.fail(ByLiveness, "no event is planned, but the world has not ended: %s", w.unfinished())
	}
	w.advance(e.at)
	if w.result.Events > eventsMax {
		w.fail(ByLiveness, "the world has not ended after %d events: %s%s", eventsMax, w.unfinished(), w.nextTimer())
	}
	if e.owner == nil {
		e.do()
		w.afterEvent()
		return
	}
	if !e.owner.lasts() {
		return
	}
	if w.clock < e.owner.process.paused {
		e.at = e.owner.process.paused
		w.agenda.put(e)
		return
	}
	if !e.owner.uncounted {
		if w.result.Events++; w.processFaults(e.owner.process) {
			return
		}
	}
	e.do()
	w.afterEvent()
}

// advance moves the clocks.
func (w *World) advance(to time.Duration) {
	if to <= w.clock {
		return
	}
	if to >= clockMax {
		w.fail(ByLiveness, "the next event is 230 or more years after the beginning, where the clock ends: %s", w.unfinished())
	}
	if w.config.Start.Add(to) == msg.Never {
		w.fail(ByLiveness, "the next event is after the year 2261, where the clock ends: %s", w.unfinished())
	}
	w.skew += time.Duration(w.drift * float64(to-w.clock))
	w.skewMax = max(w.skewMax, w.skew)
	w.clock = to
}

// afterEvent ends the process if it has died in the event.
func (w *World) afterEvent() {
	if w.doomed() {
		w.crashAll(w.storage.doom())
	}
}

// processFaults makes the faults happen that can happen before any event of the process.
// It reports whether the process has died.
func (w *World) processFaults(p *process) (died bool) {
	if w.faults.Happen(fault.ClockJump) {
		w.jumpClock()
		p.clockChanged()
	}
	if w.faults.Happen(fault.Drift) {
		w.driftClock(p.machine)
	}
	if w.faults.Happen(fault.Pause) {
		p.pause(w.faults.Time(pauseMax))
	}
	if p.node != nil {
		p.node.disturb()
	}
	if !p.stopping && w.faults.Happen(fault.GracefulStop) {
		p.shutDown()
	}
	if w.faults.Happen(fault.Checkpoint) {
		p.tellAny(inputCheckpoint)
	}
	if w.faults.Happen(fault.Flush) {
		p.tellAny(inputFlush)
	}
	switch {
	case w.faults.Happen(fault.Crash):
		p.machine.crash(fault.Crash)
	case w.faults.Happen(fault.PowerCut):
		p.machine.crash(fault.PowerCut)
	case w.faults.Happen(fault.Relapse):
		p.machine.crash(fault.Relapse)
	case w.upgrades < len(w.config.Upgrades) && w.faults.Happen(fault.Upgrade):
		w.upgrade()
	default:
		return false
	}
	return true
}

// jumpMax bounds the jumps of the node's clock: longer ones find no other bugs.
const jumpMax = time.Hour

// jumpClock sets the node's clock forwards or backwards.
func (w *World) jumpClock() {
	details := w.faults.Details()
	by := time.Duration(details.Int64N(int64(10 * time.Second)))
	if details.IntN(4) == 0 {
		by = time.Duration(details.Int64N(int64(jumpMax)))
	}
	if details.IntN(2) == 0 {
		by = -min(by, 10*time.Second)
	}
	if most := w.config.StepBackMax; most > 0 {
		by = -time.Duration(details.Int64N(int64(most)))
	}
	if w.clock > FaultsMax { // the jumps of years must not add up to days
		by = min(by, max(jumpMax-w.skew, 0))
	}
	w.skew += by
	w.skewMax = max(w.skewMax, w.skew)
	w.trace.Line(w.clock, "fault: the clock jumps by %v", by)
}

const (
	driftMax = 0.5              // clocks go up to 1.5 times as fast, or half as fast
	driftFor = 20 * time.Second // bounds the time of a drift
	pauseMax = 2 * time.Minute  // bounds a pause; longer than the timeouts of clients

	// nodeDriftMax keeps the rates of two nodes within the quarter that leases need: 1.11 / 0.89.
	nodeDriftMax = 0.11
)

// driftClock makes the node's clock go too fast or too slowly for a while.
func (w *World) driftClock(m *machine) {
	details := w.faults.Details()
	if w.center != nil {
		m.setDrift(nodeDriftMax * (2*details.Float64() - 1))
		m.process.node.line("has a clock that drifts by %.3f from now on", m.drift)
		return
	}
	w.drift = driftMax * (2*details.Float64() - 1)
	w.trace.Line(w.clock, "fault: the clock drifts by %.3f", w.drift)
	w.after(time.Duration(details.Int64N(int64(driftFor))), nil, func() { w.drift = 0 })
}

// endFaults ends all faults. It sets the node's clock to its largest lead, so that the
// clock does not go back.
func (w *World) endFaults() {
	w.calm = true
	w.faults.End()
	w.trace.Line(w.clock, "no more faults")
	if w.center != nil {
		w.center.Heal()
	} else {
		w.storage.heal()
	}
	w.skew, w.drift, w.cuts = w.skewMax, 0, [2]time.Duration{}
	for _, m := range w.machines {
		m.setDrift(0)
	}
	for p := range w.processes {
		p.clockChanged()
	}
}

// after plans an event. If l is not nil, the event is dropped when that life is over.
func (w *World) after(d time.Duration, l *life, do func()) { w.agenda.plan(w.clockAfter(d), l, do) }

// clockMax bounds the world's clock: 230 years, which leaves the clocks of its machines room to
// be ahead before msg.Never.
const clockMax = 230 * 365 * 24 * time.Hour

// clockAfter returns the time of the world's clock after d, and at most clockMax.
func (w *World) clockAfter(d time.Duration) time.Duration { return w.clock + min(d, clockMax-w.clock) }

// brief returns a random time of at most a bound, and mostly much less.
func (w *World) brief(most time.Duration) time.Duration {
	d := w.random.Int64N(int64(most)) + 1
	return time.Duration(d >> w.random.IntN(5))
}

// More reports whether a client may do another operation, and counts it. Clients that
// call it let Shrink leave out operations.
func (w *World) More() bool {
	if w.config.Operations > 0 && w.result.Operations >= w.config.Operations {
		return false
	}
	w.result.Operations++
	return true
}
