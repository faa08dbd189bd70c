package holdfasttest

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Fault is a kind of fault that a simulation injects.
type Fault uint8

// The faults. [AllFaults] has all of them but Vanish, Hang and CallPanic, which cause
// errors at clients.
const (
	Crash       = Fault(fault.Crash)       // the process ends; the disk keeps its writes
	PowerCut    = Fault(fault.PowerCut)    // the machine stops; the disk loses any part of the writes that were not synced
	Relapse     = Fault(fault.Relapse)     // a crash, and a power cut soon after the restart
	TornDisk    = Fault(fault.TornDisk)    // the process ends in the middle of a write
	TornPower   = Fault(fault.TornPower)   // the machine stops in the middle of a write
	FailedSync  = Fault(fault.Sync)        // a sync fails
	FullDisk    = Fault(fault.FullDisk)    // the disk is full for a while
	SlowDisk    = Fault(fault.SlowDisk)    // a write takes a hundred times as long
	StalledDisk = Fault(fault.StalledDisk) // a write takes seconds
	ClockJump   = Fault(fault.ClockJump)   // the clock jumps
	SlowHandler = Fault(fault.Executor)    // a turn takes up to half a minute
	Hang        = Fault(fault.Hang)        // a turn times out, and ends later
	Panic       = Fault(fault.Panic)       // the handler of a message or reminder panics
	CallPanic   = Fault(fault.CallPanic)   // the handler of a call panics
	LostRequest = Fault(fault.LostRequest) // a request is lost
	LostAnswer  = Fault(fault.LostAnswer)  // a reply is lost
	Repeat      = Fault(fault.Repeat)      // a request arrives twice
	Vanish      = Fault(fault.Vanish)      // a client ends while it waits
	Evict       = Fault(fault.Evict)       // a workflow is executed again from its journal
	Checkpoint  = Fault(fault.Checkpoint)  // a checkpoint begins
	Flush       = Fault(fault.Flush)       // all data is checkpointed
	Pause       = Fault(fault.Pause)       // the process stops for up to two minutes
	Drift       = Fault(fault.Drift)       // the clock goes too fast or too slowly for a while
	Delay       = Fault(fault.Delay)       // a request or reply takes seconds
	Cut         = Fault(fault.Cut)         // no requests or no replies arrive for a while
	Upgraded    = Fault(fault.Upgrade)     // the process ends, and the next app of Upgrades starts
	Overdue     = Fault(fault.Overdue)     // a turn lasts until a timer of the app is due, by a jump of the clock; at most an hour in a world
)

// The faults of a cluster; see [Nodes]. [AllFaults] has all of them.
const (
	Leave      = Fault(fault.Leave)      // a node gives its log groups away and stops
	Move       = Fault(fault.Move)       // an operator moves a log group
	LinkDelay  = Fault(fault.LinkDelay)  // frames between two nodes take seconds
	LinkReset  = Fault(fault.LinkReset)  // the connection of two nodes breaks, and frames under way are lost
	LinkCut    = Fault(fault.LinkCut)    // nothing from one node arrives at another for a while
	LinkFull   = Fault(fault.LinkFull)   // a full link drops messages
	Outage     = Fault(fault.Outage)     // the database is away for a while
	Failover   = Fault(fault.Failover)   // a synchronous standby replaces the database
	Isolation  = Fault(fault.Isolation)  // one node does not reach the database for a while
	LateCommit = Fault(fault.LateCommit) // a commit takes effect or is answered seconds later
	LostCommit = Fault(fault.LostCommit) // a commit is not answered
	LateBeat   = Fault(fault.LateBeat)   // a beat takes effect or is answered seconds later
	Barred     = Fault(fault.Barred)     // a node beats, but cannot open log groups for a while
)

// The faults of workers; see [Workers]. [AllFaults] has all of them. An attempt that is lost with its worker
// fails, and counts for the limit of its retries.
const (
	WorkerCrash = Fault(fault.WorkerCrash) // a worker ends, and another one starts
	WorkerCut   = Fault(fault.WorkerCut)   // a worker reaches no server for up to three leases
	WorkerDrain = Fault(fault.WorkerDrain) // a worker gets SIGTERM, and another one starts when it has ended
)

// The faults that a test has to name, with [Faults] or [Rate]. [AllFaults] neither adds nor removes them.
const (
	// SlowStep lets an attempt of a Step or of a Local activity take up to five seconds. The world goes on
	// meanwhile, so timeouts, inputs, crashes and stops fall inside the step. With this fault, the time limits of
	// all local steps and the pauses between their attempts pass in virtual time.
	SlowStep = Fault(fault.SlowStep)

	// GracefulStop sends SIGTERM to a server, and starts it again when it has ended. As a real one does, the server
	// finishes its activities with AtMostOnce, then holds its workflows and waits for the other running work, and only
	// then refuses requests. A node of a cluster first gives its log groups away.
	GracefulStop = Fault(fault.GracefulStop)

	// Split cuts a node of a cluster from one or all others for a while, in one direction or both. All nodes still
	// reach the database, and the log groups move to those that reach each other.
	Split = Fault(fault.Split)
)

// String returns the name of the fault in failures.
func (f Fault) String() string { return fault.Kind(f).String() }

// otherRates are the rates of faults that AllFaults does not have.
var otherRates = map[Fault]float64{Vanish: 0.01, Hang: 0.001, CallPanic: 0.01, SlowStep: 0.3, GracefulStop: 0.005, Split: 0.001}

// Faults injects these faults, in addition to those of other options, at the rates of
// [AllFaults].
func Faults(list ...Fault) Option {
	return func(o *options) {
		all := fault.All()
		for _, f := range list {
			rate, other := otherRates[f]
			if !other {
				rate = all[f.known()]
			}
			o.setRate(f, rate)
			if f == Overdue {
				o.variesOverdue = true
			}
		}
	}
}

// Without removes faults that options before it have added, as in AllFaults(),
// Without(ClockJump). With ClockJump it removes Overdue, which also makes the clock jump.
func Without(list ...Fault) Option {
	return func(o *options) {
		for _, f := range list {
			o.setRate(f, 0)
			if f == ClockJump {
				o.setRate(Overdue, 0)
			}
		}
	}
}

// Rate sets the probability of a fault each time that it could happen, from 0 to 1.
func Rate(f Fault, rate float64) Option {
	if !(rate >= 0 && rate <= 1) {
		panic(fmt.Sprintf("holdfasttest: the rate of %v is %v, want 0 to 1", f, rate))
	}
	return func(o *options) { o.setRate(f, rate) }
}

// overdueRates has the usual rates of Overdue, by seed. Many worlds have none, so that they test the answers that come in time.
var overdueRates = [...]float64{0.5, 0, 0.5, 0, 0.05, 0, 0.005}

// setRate sets the rate of a fault that the test has named.
func (o *options) setRate(f Fault, rate float64) {
	o.rates[f.known()] = rate
	o.named[f.known()] = rate > 0
	if f == Overdue {
		o.variesOverdue = false
	}
}

// warnOfIdleOptions logs the options that have had no effect in any world.
func (r *runner) warnOfIdleOptions() {
	if r.options.seeds < 1 {
		r.t.Logf("warning: no seed has run: Seeds is %d", r.options.seeds)
		return
	}
	for _, kind := range fault.Kinds() {
		if r.options.named[kind] && !r.possible[kind] {
			r.t.Logf("warning: no world had an occasion for the fault %v: it may need Nodes, Upgrades, a pool, a local step, or a disk", kind)
		}
	}
}

func (f Fault) known() fault.Kind {
	if k := fault.Kind(f); slices.Contains(fault.Kinds(), k) {
		return k
	}
	panic(fmt.Sprintf("holdfasttest: unknown fault %d", f))
}
