package lab

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-io/holdfast/replica/draw"
	"github.com/holdfast-io/holdfast/replica/explore"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// Explore tries all schedules of the requests of Ask; see package explore.
func (x *Lab[In, Out]) Explore() (explore.Result, error) { return x.exploreWithin(x.Limits) }

func (x *Lab[In, Out]) exploreWithin(limits explore.Limits) (explore.Result, error) {
	m := explore.Model[In, Out]{System: x.System, Nodes: x.Nodes, Faults: x.Faults, Check: x.Check, Limits: limits}
	for _, r := range x.requests {
		m.Ask(r.id, r.value)
	}
	for _, r := range x.replacements {
		m.Replace(r.id, r.value)
	}
	result, err := m.Run()
	if x.Prepare != nil {
		result.Gaps = append(result.Gaps, "only the simulator has the requests and checks of Prepare")
	}
	if x.Guests > 0 {
		result.Gaps = append(result.Gaps, "only the simulator has the Guests")
	}
	return result, err
}

func limitFlags(flags *flag.FlagSet, limits explore.Limits) *explore.Limits {
	flags.IntVar(&limits.States, "states", limits.States, "explore at most this `number` of states")
	flags.IntVar(&limits.Fires, "fires", limits.Fires, "explore at most this `number` of timer calls on each node")
	return &limits
}

func (x *Lab[In, Out]) explore(args []string, out io.Writer) error {
	flags := newFlags("explore", out)
	limits, asJSON := limitFlags(flags, x.Limits), jsonFlag(flags)
	if err := parse(flags, args); err != nil {
		return err
	}
	began := time.Now()
	result, err := x.exploreWithin(*limits)
	speed := int(float64(result.States) / max(time.Since(began), 1).Seconds())
	if *asJSON {
		for _, e := range result.Trace {
			printJSON(out)(e)
		}
		return summarize(out, err, map[string]any{"states": result.States, "quiet": result.Quiet, "complete": result.Complete(), "gaps": result.Gaps, "states_per_second": speed})
	}
	if fmt.Fprintln(out, result); err == nil {
		fmt.Fprintln(out, speed, "states a second")
	}
	return err
}

// draw succeeds if it has printed a diagram, also that of a violation.
func (x *Lab[In, Out]) draw(args []string, out io.Writer) error {
	var d draw.Diagram
	s, flags := x.scenario(), newFlags("draw", out)
	seeds, limits := seedFlags(flags, &s.Seed), limitFlags(flags, x.Limits)
	flags.BoolVar(&d.Timeless, "explore", false, "draw the shortest violation, in place of a seed")
	flags.IntVar(&d.Events, "events", draw.EventsDefault, "draw this `number` of last events")
	until := flags.Duration("until", 0, "leave out the events of a seed after this `time`")
	if err := parse(flags, args); err != nil {
		return err
	}
	s.Trace = func(e sim.Event) {
		if *until == 0 || e.At <= *until {
			d.Add(e)
		}
	}
	if d.Timeless {
		result, err := x.exploreWithin(*limits)
		if result.Trace == nil {
			return errors.Join(err, fmt.Errorf("no violation to draw in %d states: leave out --explore to draw a seed", result.States))
		}
		for _, e := range result.Trace {
			d.Add(e)
		}
		d.Title = err.Error()
	} else if failure := traceViolation(s, *seeds); failure != nil {
		d.Title = failure.Error()
	} else if err := s.Run(); err != nil {
		d.Title = err.Error()
	} else {
		d.Title = fmt.Sprintf("seed %d, no violation", s.Seed)
	}
	_, err := io.WriteString(out, d.SVG())
	return err
}
