// Package fault lists the faults of simulated worlds, and decides when they happen.
//
// Invariants:
//
//  1. The faults and their details depend only on the seed and on the calls of Happen.
//  2. The list of the faults that have happened repeats them.
//
// The package does not carry out faults.
package fault

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind is a kind of fault.
type Kind uint8

// The faults, with the moments at which each of them could happen.
const (
	Crash       Kind = iota // before any event of the process: it dies; its writes can be read
	PowerCut                // the same, and any subset of its unsynced pages and names is lost
	Relapse                 // a crash, and a power cut soon after the next start
	TornDisk                // in any operation that changes the disk: the process dies in it
	TornPower               // the same, with a power cut
	Sync                    // any sync: it fails
	FullDisk                // any frame: the disk is full for a while
	SlowDisk                // any frame: writing takes a hundred times as long
	StalledDisk             // any frame: writing takes seconds
	ClockJump               // before any event of the process: the clock of the node jumps
	Executor                // any turn: it takes up to half a minute
	Hang                    // any turn: it takes so long that it is abandoned, and ends later
	Panic                   // any turn of a message or reminder: the handler panics
	CallPanic               // any turn that a client waits for: the handler panics
	LostRequest             // any request: it is lost
	LostAnswer              // any reply: it is lost
	Repeat                  // any request: it arrives twice
	Vanish                  // any request: its client gives up
	Evict                   // before any turn of a workflow: the program forgets its workflows
	Checkpoint              // before any event of the process: a publication begins
	Flush                   // the same, and a loop waits for it
	Upgrade                 // the same: the process dies, and the next version of the program starts
	Flip                    // any start: it is tried on a copy of the disk with a flipped bit or a blank page, too
	Pause                   // before any event of the process: the process pauses for up to two minutes
	Drift                   // the same: the clock of the node goes too fast or too slowly for a while
	Delay                   // any request or reply: it takes seconds
	Cut                     // any request: the network is cut in one direction for a while
	Buggify                 // at any invariant.Site, with the build tag invariants: the rare path is taken

	// Only clusters have the faults from Leave to Barred.
	Leave      // before any event of a node: it gives its log groups away and stops
	Move       // the same: an operator moves a log group
	Bare       // any request: it has no identity, and its client does not retry
	LinkDelay  // any frame between nodes: it takes up to seconds, and later ones wait for it
	LinkReset  // the same: the connection breaks, and frames under way are lost
	LinkCut    // the same: nothing arrives in one direction for a while
	LinkFull   // any message between nodes: the link drops messages until the next beat
	Outage     // any commit: the database is away for a while, and ends all sessions
	Failover   // the same, and a synchronous standby takes its place
	Rewind     // the same with a standby that lacks the last commits: acknowledged requests are lost
	Isolation  // any commit: its node cannot reach the database for a while
	LateCommit // any commit: it takes effect seconds later, or is answered then
	LostCommit // any commit: it is not answered, with or without effect
	LateBeat   // any beat: it takes effect seconds later, or is answered then
	Barred     // any opening of a log group: its node beats, but opens no log group for a while

	// Only programs with pools have these. They happen before any frame or attempt of a worker.
	WorkerCrash // it dies, and another one starts
	WorkerCut   // it reaches no node for up to three leases
	WorkerDrain // it gets SIGTERM, and another one starts when it has ended

	// Only worlds with rows have these. They happen at any load.
	SlowLoad // batches and evictions pass it
	FailedLoad

	// Overdue is not among All, because the app decides its length.
	Overdue // any turn that may write: it lasts until a timer of the app is due

	// These are not among All, so that the seeds of tests without them keep their worlds.
	SlowStep     // any attempt of a local step: it takes up to seconds
	GracefulStop // before any event of the process: it gets SIGTERM, and starts again when it has ended
	Split        // before any event of a node: a full, one-way or partial partition cuts it from other nodes for a while

	Count // number of kinds
)

var names = [Count]string{
	Crash: "crash", PowerCut: "power-cut", Relapse: "relapse", TornDisk: "torn-disk",
	TornPower: "torn-power", Sync: "sync", FullDisk: "full-disk", SlowDisk: "slow-disk",
	StalledDisk: "stalled-disk", ClockJump: "clock-jump", Executor: "executor", Hang: "hang", Panic: "panic",
	CallPanic: "call-panic", LostRequest: "lost-request", LostAnswer: "lost-answer",
	Repeat: "repeat", Vanish: "vanish", Evict: "evict", Checkpoint: "checkpoint", Flush: "flush", Upgrade: "upgrade", Flip: "flip",
	Pause: "pause", Drift: "drift", Delay: "delay", Cut: "cut", Buggify: "buggify",
	Leave: "leave", Move: "move", Bare: "bare", LinkDelay: "link-delay", LinkReset: "link-reset", LinkCut: "link-cut", LinkFull: "link-full",
	Outage: "outage", Failover: "failover", Rewind: "rewind", Isolation: "isolation", LateCommit: "late-commit", LostCommit: "lost-commit", LateBeat: "late-beat",
	Barred: "barred", WorkerCrash: "worker-crash", WorkerCut: "worker-cut", WorkerDrain: "worker-drain",
	SlowLoad: "slow-load", FailedLoad: "failed-load", Overdue: "overdue", SlowStep: "slow-step", GracefulStop: "graceful-stop",
	Split: "split",
}

// Kinds returns all kinds.
func Kinds() (list []Kind) {
	for k := range Count {
		list = append(list, k)
	}
	return list
}

// String returns the name of the kind in traces and schedules.
func (k Kind) String() string {
	if k < Count {
		return names[k]
	}
	return "fault " + strconv.Itoa(int(k))
}

// Rates are probabilities, by kind of fault.
type Rates [Count]float64

// All returns rates for the faults from which a node recovers by itself: clients
// notice only late replies, and errors that leave the outcome of a request unknown.
func All() Rates {
	return Rates{
		Crash: 0.001, PowerCut: 0.001, Relapse: 0.0003, TornDisk: 0.002, TornPower: 0.002,
		Sync: 0.002, FullDisk: 0.001, SlowDisk: 0.01, StalledDisk: 0.001,
		ClockJump: 0.0005, Executor: 0.003, Panic: 0.02, LostRequest: 0.01, LostAnswer: 0.02,
		Repeat: 0.03, Evict: 0.05, Checkpoint: 0.005, Flush: 0.0005, Upgrade: 0.001,
		Pause: 0.0001, Drift: 0.0002, Delay: 0.005, Cut: 0.001, Buggify: 0.01,
		Leave: 0.0005, Move: 0.002, LinkDelay: 0.002, LinkReset: 0.002, LinkCut: 0.0005, LinkFull: 0.002, Outage: 0.001,
		Failover: 0.0005, Isolation: 0.001, LateCommit: 0.002, LostCommit: 0.003, LateBeat: 0.002, Barred: 0.01,
		WorkerCrash: 0.003, WorkerCut: 0.005, WorkerDrain: 0.003, SlowLoad: 0.02, FailedLoad: 0.005,
	}
}

// Fault is one fault: it happens the n-th time that its kind could, from 1.
type Fault struct {
	Kind   Kind
	Number int
}

// String returns the form that Parse reads.
func (f Fault) String() string { return f.Kind.String() + ":" + strconv.Itoa(f.Number) }

// Format returns a list in the form that Parse reads.
func Format(list []Fault) string {
	words := make([]string, len(list))
	for i, f := range list {
		words[i] = f.String()
	}
	return strings.Join(words, ",")
}

// Parse parses a list of faults, as in "crash:17,sync:3".
func Parse(text string) (list []Fault, err error) {
	for word := range strings.SplitSeq(text, ",") {
		if word == "" {
			continue
		}
		name, number, _ := strings.Cut(word, ":")
		kind := slices.Index(names[:], name)
		n, err := strconv.Atoi(number)
		if kind < 0 || err != nil {
			return nil, fmt.Errorf("parse fault %q: want a name and a number, as in crash:17; names: %s", word, strings.Join(names[:], ", "))
		}
		list = append(list, Fault{Kind(kind), n})
	}
	return list, nil
}

// Source decides which faults happen. Each kind has random numbers of its own, so
// that leaving one out does not move the others.
type Source struct {
	seed  uint64
	kinds [Count]chances
	over  bool
	done  []Fault // those that happened, in order
}

// chances decide when one kind of fault happens.
type chances struct {
	count  int // how often it could have happened
	next   int // the count at which it happens; 0: never again
	rate   float64
	random *rand.Rand
	list   []int // the counts at which it happens, in order, if listed is set
	listed bool
}

// NewSource returns a source of random faults. If scheduled is set, only the listed ones happen.
func NewSource(seed uint64, rates Rates, scheduled bool, list []Fault) *Source {
	f := &Source{seed: seed}
	for kind := range f.kinds {
		k := &f.kinds[kind]
		k.rate, k.random, k.listed = rates[kind], rand.New(rand.NewPCG(seed, 1<<32+uint64(kind))), scheduled
		for _, only := range list {
			if only.Kind == Kind(kind) {
				k.list = append(k.list, only.Number)
			}
		}
		slices.Sort(k.list)
		k.advance()
	}
	return f
}

// advance sets when the fault happens next. Random gaps have a geometric
// distribution, as if each time were decided alone.
func (k *chances) advance() {
	switch {
	case k.listed && len(k.list) == 0, !k.listed && k.rate <= 0:
		k.next = 0
	case k.listed:
		k.next, k.list = k.list[0], k.list[1:]
	default:
		gap := math.Log(1-k.random.Float64()) / math.Log1p(-min(k.rate, 0.999999))
		k.next = k.count + 1 + int(min(gap, 1<<40))
	}
}

// Happen reports whether a fault happens now. It is called each time that the fault
// could happen.
func (f *Source) Happen(kind Kind) bool {
	k := &f.kinds[kind]
	k.count++
	if k.count != k.next {
		return false
	}
	k.advance()
	if f.over {
		return false
	}
	f.done = append(f.done, Fault{kind, k.count})
	return true
}

// Details returns random numbers for the duration or size of the fault that has just
// happened. They depend only on the seed and the fault.
func (f *Source) Details() *rand.Rand {
	last := f.done[len(f.done)-1]
	return rand.New(rand.NewPCG(f.seed, uint64(last.Kind)<<40|uint64(last.Number)))
}

// Could returns how often a fault could have happened so far.
func (f *Source) Could(kind Kind) int { return f.kinds[kind].count }

// Time returns a duration below a bound for the fault that has just happened.
func (f *Source) Time(below time.Duration) time.Duration {
	return time.Duration(f.Details().Int64N(int64(below)))
}

// Done returns the faults that have happened, in order.
func (f *Source) Done() []Fault { return f.done }

// End ends all faults.
func (f *Source) End() { f.over = true }
