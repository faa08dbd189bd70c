package sim

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

const (
	// repeatEvery is the distance between the seeds that Search runs twice.
	repeatEvery = 64
	// shrinkStepsMax bounds the steps of all runs that shrink one failure: some seconds.
	shrinkStepsMax = 5_000_000
)

// ErrNotDeterministic reports two runs of one seed that differ.
var ErrNotDeterministic = errors.New("two runs of the seed differ: look for a range over a map, a clock or a global variable")

// Failure is a run that has broken a claim.
type Failure struct {
	Seed   uint64
	Step   int
	At     time.Duration
	Faults []Fault
	Err    error // from a check, or a *replica.Bug
}

func (f *Failure) Error() string {
	return fmt.Sprintf("seed %d, step %d, %v: %v", f.Seed, f.Step, f.At, f.Err)
}

func (f *Failure) Unwrap() error { return f.Err }

// Scenario is a system with its requests, faults and claims. Each run has a storm of faults,
// then a calm, and then a last check with History.Quiet.
type Scenario[In, Out any] struct {
	Config
	System replica.System[In, Out]
	// Calm is the time after the storm in which all that must happen happens; default 5 s.
	Calm time.Duration
	// Check becomes World.Check.
	Check func(replica.History[Out]) error
	// Prepare is called with each new world, to ask and to replace nodes. A check that has
	// state is made here.
	Prepare func(*World[In, Out])
}

// Search runs a number of seeds from Config.Seed on, without a trace, and each 64th twice. It
// returns the first *Failure, shrunk to the faults that it needs.
func (s Scenario[In, Out]) Search(seeds int) error {
	s.Trace = nil
	for i := range seeds {
		run := s.Run
		if i%repeatEvery == 0 {
			run = s.runTwice
		}
		if failure, failed := errors.AsType[*Failure](run()); failed {
			return s.shrink(failure)
		}
		s.Seed++
	}
	return nil
}

// Run runs Config.Seed with all its faults. Its error is a *Failure.
func (s Scenario[In, Out]) Run() error { return s.run(nil).err }

// Repeat runs the seed of a failure with only its faults. Set Trace to see it.
func (s Scenario[In, Out]) Repeat(f *Failure) error {
	s.Seed = f.Seed
	return s.run(setOf(f.Faults)).err
}

func setOf(faults []Fault) map[Fault]bool {
	set := make(map[Fault]bool, len(faults))
	for _, f := range faults {
		set[f] = true
	}
	return set
}

func (s Scenario[In, Out]) run(allowed map[Fault]bool) *World[In, Out] {
	w := newWorld(s.System, s.Config, allowed)
	if w.Check = s.Check; s.Prepare != nil {
		s.Prepare(w)
	}
	if w.Run(w.config.Storm+cmp.Or(s.Calm, 5*time.Second)) == nil {
		w.history.Quiet = true
		w.check()
	}
	return w
}

// runTwice compares the steps of two runs.
func (s Scenario[In, Out]) runTwice() error {
	var sums []uint32
	s.Trace = func(e Event) { sums = append(sums, e.checksum()) }
	if err := s.Run(); err != nil {
		return err
	}
	var second *World[In, Out]
	prepare := s.Prepare
	s.Prepare = func(w *World[In, Out]) {
		if second = w; prepare != nil {
			prepare(w)
		}
	}
	s.Trace = func(e Event) {
		if len(sums) == 0 || sums[0] != e.checksum() {
			second.Fail(fmt.Errorf("%v %v: %w", e.Node, e.Input, ErrNotDeterministic))
			return
		}
		sums = sums[1:]
	}
	return s.Run()
}

// checksum leaves out the values that have no encoding.
func (e Event) checksum() uint32 {
	b, _ := codec.Append(append(make([]byte, 0, 256), byte(e.Node)), e.At)
	if e.Kind == Stepped {
		b, _ = codec.Append(b, e.Effects.Alarms)
		for _, w := range e.Effects.Writes {
			b = append(b, w.Body...)
		}
		for _, m := range e.Effects.Sends {
			b, _ = codec.Append(append(append(b, byte(m.To)), m.Path...), m.Value)
		}
		for _, out := range e.Effects.Delivers {
			b, _ = codec.Append(b, out)
		}
	}
	return crc32.ChecksumIEEE(b)
}

// shrink leaves out ever smaller groups of faults, as long as the run still fails.
func (s Scenario[In, Out]) shrink(f *Failure) *Failure {
	steps := 0
	for size := len(f.Faults); size > 0 && !errors.Is(f, ErrNotDeterministic); {
		before := len(f.Faults)
		for end := before; end > 0 && steps < shrinkStepsMax; end = min(end-size, len(f.Faults)) {
			w := s.run(setOf(slices.Concat(f.Faults[:max(end-size, 0)], f.Faults[end:])))
			if smaller, failed := errors.AsType[*Failure](w.err); failed {
				f = smaller
			}
			steps += w.steps
		}
		if size > 1 || len(f.Faults) == before {
			size /= 2
		}
	}
	return f
}
