package lab

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/holdfast-io/holdfast/replica"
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

func seedFlags(flags *flag.FlagSet, first *uint64) (seeds *int) {
	flags.Uint64Var(first, "seed", *first, "the first `seed`")
	return flags.Int("seeds", 1000, "`number` of seeds")
}

// traceViolation returns the first violation, if there is one, and passes its run to s.Trace.
func traceViolation[In, Out any](s sim.Scenario[In, Out], seeds int) *sim.Failure {
	failure, failed := errors.AsType[*sim.Failure](s.Search(seeds))
	if failed {
		_ = s.Repeat(failure) // the same failure
	}
	return failure
}

func (x *Lab[In, Out]) simulate(args []string, out io.Writer) error {
	s, flags := x.scenario(), newFlags("sim", out)
	seeds, asJSON := seedFlags(flags, &s.Seed), jsonFlag(flags)
	trace := flags.Bool("trace", false, "print the run of the first seed, with all its faults")
	if err := parse(flags, args); err != nil {
		return err
	}
	if s.Trace = sim.Print(out); *asJSON {
		s.Trace = printJSON(out)
	}
	if *trace {
		return s.Run()
	}
	failure := traceViolation(s, *seeds)
	switch {
	case failure == nil && *asJSON:
		return summarize(out, nil, map[string]any{"seeds": *seeds, "faults_on": faultsOn(s.Faults)})
	case failure == nil:
		faults := "no faults: set x.Faults"
		if on := faultsOn(s.Faults); len(on) > 0 {
			faults = "faults: " + strings.Join(on, ", ")
		}
		fmt.Fprintf(out, "%d seeds, no violation; %s\n", *seeds, faults)
		return nil
	case *asJSON:
		return summarize(out, failure, map[string]any{"seed": failure.Seed, "faults": failure.Faults})
	}
	for _, f := range failure.Faults {
		fmt.Fprintln(out, "fault:", f)
	}
	return failure
}

// faultsOn returns the fields that are set, as in Stops = 1.
func faultsOn(faults replica.Faults) []string {
	on := []string{}
	for field, value := range reflect.ValueOf(faults).Fields() {
		if !value.IsZero() {
			on = append(on, fmt.Sprint(field.Name, " = ", value))
		}
	}
	return on
}
