//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
)

// pairs has each peer with the Holdfast that is closest to it. README.md says how they still differ.
var pairs = []struct {
	ours, theirs *system
	only         []string // if not empty, the workloads in which both do the same
}{
	{ours: &holdfastWorker, theirs: &temporalPostgres},
	{ours: &holdfastDistant, theirs: &temporalDistant},
	{ours: &holdfastRemote, theirs: &temporalNexus},
	{ours: &holdfastStep, theirs: &restateSystem},
	{ours: &holdfastStepHTTP, theirs: &restateSystem},
	{ours: &holdfastNode, theirs: &restateNode, only: []string{"update", "hot", "workflow5", "chain"}},
	{ours: &holdfastClusterHTTP, theirs: &dbosSystem, only: []string{"order-workflow5", "workflow5"}},
}

// pairing compares the two systems of a pair in one workload.
type pairing struct {
	Holdfast string  `json:"holdfast"`
	Peer     string  `json:"peer"`
	Workload string  `json:"workload"`
	Callers  int     `json:"callers"`
	Ratio    *spread `json:"ratio"`
}

// pairings has an entry for each work that both systems of a pair have done.
func (r *report) pairings() (list []pairing) {
	for _, pair := range pairs {
		for _, theirs := range r.Rows {
			alike := len(pair.only) == 0 || slices.Contains(pair.only, theirs.Workload)
			if theirs.System != pair.theirs.name || !alike {
				continue
			}
			if ratio := r.ratio(pair.ours.name, theirs); ratio != nil {
				list = append(list, pairing{pair.ours.name, theirs.System, theirs.Workload, theirs.Callers, ratio})
			}
		}
	}
	return list
}

func (r *report) pairTable(out *strings.Builder) {
	if len(r.Pairs) == 0 {
		return
	}

	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nEach peer with its closest counterpart, Holdfast / peer. Quote these ratios: others may compare different programs.\n")
	fmt.Fprint(table, "PAIR\twork\tcallers\tper second\tp50 ms\tratio\n")

	for _, p := range r.Pairs {
		ours, theirs := r.row(p.Holdfast, p.Workload, p.Callers), r.row(p.Peer, p.Workload, p.Callers)
		both := func(figure func(sample) float64) string {
			return number(ours.of(figure).Median) + " / " + number(theirs.of(figure).Median)
		}
		fmt.Fprintf(table, "%s / %s\t%s\t%d\t%s\t%s\t%s\n", p.Holdfast, p.Peer, p.Workload, p.Callers,
			both(func(s sample) float64 { return s.Rate }), both(func(s sample) float64 { return s.P50 }), p.Ratio.judged())
	}
	_ = table.Flush() // A Builder has no errors.
}
