package lab

import (
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-io/holdfast/replica/sim"
)

// scenario returns the scenario with the requests and replacements.
func (x *Lab[In, Out]) scenario() sim.Scenario[In, Out] {
	s := x.Scenario
	s.Prepare = func(w *sim.World[In, Out]) {
		for _, r := range x.replacements {
			w.Replace(r.id, r.value)
		}
		for _, r := range x.requests {
			w.Ask(r.id, r.value)
		}
		if x.Prepare != nil {
			x.Prepare(w)
		}
	}
	return s
}

// Search is that of sim.Scenario, with the requests and replacements.
func (x *Lab[In, Out]) Search(seeds int) error { return x.scenario().Search(seeds) }

// Repeat is that of sim.Scenario, with the requests and replacements.
func (x *Lab[In, Out]) Repeat(f *sim.Failure) error { return x.scenario().Repeat(f) }

func (x *Lab[In, Out]) simulate(args []string, out io.Writer) error {
	s, flags := x.scenario(), newFlags("sim", out)
	flags.Uint64Var(&s.Seed, "seed", s.Seed, "the first `seed`")
	seeds := flags.Int("seeds", 1000, "`number` of seeds")
	trace := flags.Bool("trace", false, "print the run of the first seed, with all its faults")
	if err := parse(flags, args); err != nil {
		return err
	}
	if s.Trace = sim.Print(out); *trace {
		return s.Run()
	}
	failure, failed := errors.AsType[*sim.Failure](s.Search(*seeds))
	if !failed {
		fmt.Fprintf(out, "%d seeds, no violation\n", *seeds)
		return nil
	}
	_ = s.Repeat(failure) // for its trace
	for _, f := range failure.Faults {
		fmt.Fprintln(out, "fault:", f)
	}
	return failure
}
