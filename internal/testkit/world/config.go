package world

import (
	"io"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Config configures a World. Only Program is required.
type Config struct {
	Seed       uint64
	Program    program.Program
	Upgrades   []program.Program // later versions, deployed one after the other
	Partitions int               // default 4
	Loops      int               // default 2
	Executors  int               // default 3
	Limits     engine.Limits
	Start      msg.Time // of virtual time; default the beginning of 2026 in UTC
	Memory     bool     // use the host in memory, not a simulated disk: faster, without most faults of disks

	// CacheBytes is the memory for the rows of a partition; 0: the seed decides.
	CacheBytes int

	// Nodes is the number of machines of a cluster; 0: one node alone, on its disk. Groups is
	// the number of its log groups; default Partitions.
	Nodes, Groups int
	// NewProgram returns a copy of Program (0) or of an upgrade (from 1) that shares no memory
	// with others. A cluster requires it.
	NewProgram func(version int) program.Program

	// Upgraded is called before an upgrade, counted from 1, starts after a crash. It may be nil.
	Upgraded func(upgrade int, s State)

	// Workers has the number of workers of pools and places; see holdfasttest.Workers. Slots is that of their slots; default 16.
	Workers map[string]int
	Slots   int

	// DiskBytes is the size of the simulated disk; 0: no bound.
	DiskBytes int64

	// Rates are the probabilities of the faults, each time that they could happen.
	Rates fault.Rates
	// StepBackMax turns each fault.ClockJump into a step back by up to this time, and gives processes the share.Floor of
	// a live server. With 0, their time goes back with the wall clock, which the engine must withstand as well.
	StepBackMax time.Duration
	// Only lists the faults that happen if Scheduled is set; Rates do not count then.
	Only      []fault.Fault
	Scheduled bool

	// Steps ends the world after so many events, with faults up to the end, and
	// without checks of liveness; 0: the world runs until everything has ended.
	Steps int
	// Calm is the time at which faults end, if clients have not ended before;
	// default FaultsMax. It counts from the end of the last call of Client.Pass.
	Calm time.Duration
	// Bound is how long everything may take to end after the last fault; default
	// 15 min.
	Bound time.Duration
	// Patience is how long the world waits for the checks of Eventually once
	// everything has ended; default a day.
	Patience time.Duration
	// AwaitsTimers lets the checks of Finally wait for the timers that are due within Patience and do not repeat.
	AwaitsTimers bool
	// EndsWithClients ends a world without checks of Eventually and Finally as soon as its clients have ended.
	EndsWithClients bool
	// Ending gets the state when the world has done its work, and before its last restart. It may be nil.
	Ending func(State)
	// SkipsLulls lets a cluster pass over the time in which its nodes would only beat.
	SkipsLulls bool
	// Operations bounds how often More returns true; 0: no bound.
	Operations int

	// Blind turns off the checks that look into the node, so that only clients find
	// violations.
	Blind bool

	script *script // picks the next event, for Explore; nil: the earliest is next

	Trace io.Writer // gets a line for each thing that happens; nil: no trace
}

const (
	// FaultsMax is the time at which faults end if clients go on: a day.
	FaultsMax = 24 * time.Hour
	// boundDefault is longer than a handler that was delayed and abandoned, the
	// longest back-off, and a client that retries, together.
	boundDefault = 15 * time.Minute
	// attemptsMax is more than the attempts that faults can use up, so that no input
	// is given up because of them. See lastPanic.
	attemptsMax = 1_000_000
)

func (c Config) withDefaults() Config {
	set(&c.Start, beginning)
	set(&c.Partitions, 4)
	if set(&c.Groups, c.Partitions); c.Nodes == 0 {
		c.Groups = 1
	}
	set(&c.Loops, 2)
	c.Loops = min(c.Loops, c.Partitions)
	set(&c.Executors, 3)
	set(&c.Bound, boundDefault)
	set(&c.Patience, 24*time.Hour)
	set(&c.Calm, FaultsMax)
	set(&c.Limits.AttemptsMax, attemptsMax)
	return c
}

// timesSteps reports whether local steps run in virtual time. The rate counts also with a schedule, so that a
// world does not change in other ways when Shrink leaves out its last slow step.
func (c *Config) timesSteps() bool {
	return c.Rates[fault.SlowStep] > 0 || slices.ContainsFunc(c.Only, func(f fault.Fault) bool { return f.Kind == fault.SlowStep })
}

func (c *Config) identity() host.Identity {
	return host.Identity{Partitions: c.Partitions, Groups: c.Groups}
}

// last returns the last version of the program.
func (c *Config) last() program.Program {
	if n := len(c.Upgrades); n > 0 {
		return c.Upgrades[n-1]
	}
	return c.Program
}

func set[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
