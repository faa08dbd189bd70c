//go:build linux

package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
)

// offeredMin is the share of the planned rate below which a rush is marked as too weak.
const offeredMin = 0.95

func (r *rushResult) String() string {
	return fmt.Sprintf("%s a second offered, %.0f %% timely, recovery %s s", number(r.Offered), 100*r.Timely, recoveryText(r.Recovery))
}

func recoveryText(seconds float64) string {
	if seconds > recoverySeconds {
		return fmt.Sprint(">", recoverySeconds)
	}
	return fmt.Sprint(seconds)
}

func (r *report) rushTable(out *strings.Builder) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	title := fmt.Sprintf("\nEach system gets %s at twice its own capacity for %d s, and then at half. A reply is timely within %d s.\n"+
		"Timely and failed are shares of the rush's requests. Kept is the rate of timely replies in its last %d s, as a share of the capacity.\n"+
		"RUSH\tcapacity\toffered a second\tlag p99 ms\ttimely %%\tfailed %%\tkept %%\trecovery s\tHoldfast\n",
		rushWorkload, rushSeconds, deadlineSeconds, steadySeconds)
	for _, w := range r.Rows {
		if w.Workload != "rush" {
			continue
		}
		offered := number(w.of(func(s sample) float64 { return s.Rush.Offered }).Median)
		if least := w.of(func(s sample) float64 { return s.Rush.Offered / s.Rush.Capacity }).Min; least < offeredMin*rushFactor {
			offered += " TOO FEW: " + number(least) + " times"
		}
		fmt.Fprintf(table, "%s%s\t%s\t%s\t%s\t%v\t%s\t%v\t%s\t%s\n", title, w.System,
			number(w.of(func(s sample) float64 { return s.Rush.Capacity }).Median), offered,
			number(w.of(func(s sample) float64 { return s.Rush.LagP99 }).Median),
			w.of(func(s sample) float64 { return 100 * s.Rush.Timely }),
			number(w.of(func(s sample) float64 { return 100 * s.Rush.Failed }).Median),
			w.of(func(s sample) float64 { return 100 * s.Rush.Kept }),
			w.recoveries(), r.rushVerdicts(w))
		title = ""
	}
	_ = table.Flush() // a Builder has no errors
}

// recoveries lists the rounds, because a time that is only known to exceed the bound has no median.
func (w *row) recoveries() string {
	var times []string
	suffix := ""
	for _, s := range w.Samples {
		times = append(times, recoveryText(s.Rush.Recovery))
		if !s.Rush.Recovered {
			suffix = " NOT RECOVERED"
		}
	}
	return strings.Join(times, ", ") + suffix
}

// rushVerdicts compares Holdfast with a peer. The figures may be zero, so they have no ratios.
func (r *report) rushVerdicts(theirs *row) string {
	peer := find(theirs.System)
	ours := r.row(peer.baseline(), theirs.Workload, theirs.Callers)
	if ours == nil || !peer.peer {
		return "-"
	}
	verdict := func(merit func(*rushResult) float64) string {
		var leads []float64
		for i, s := range theirs.Samples {
			leads = append(leads, merit(ours.Samples[i].Rush)-merit(s.Rush))
		}
		switch lead := spreadOf(leads); {
		case lead.Max < 0:
			return "LOSS"
		case lead.Min > 0:
			return "win"
		}
		return "even"
	}
	return "timely " + verdict(func(r *rushResult) float64 { return r.Timely }) +
		", recovery " + verdict(func(r *rushResult) float64 { return -r.Recovery })
}
