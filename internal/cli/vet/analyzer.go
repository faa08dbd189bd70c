package vet

import (
	"cmp"
	"fmt"
	"go/token"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// Analyzer reports operations that workflow code and handlers must not use. Any driver of
// analyzers can run it; go vet uses unitchecker.
var Analyzer = &analysis.Analyzer{
	Name: "holdfast",
	Doc: `report operations that differ between executions of a workflow

Workflow code must do the same whenever it is executed: the clock, randomness,
I/O, goroutines, channels, locks, the order of maps and package variables are
reported, each with its replacement. In handlers of entities and machines, and in the
function of InQueue, only operations that wait are reported. A Tail to another
target is reported if it drops compensations. So are a When or Receive that nothing
awaits, and a Ready that loses a signal.
//holdfast:allow with a reason silences one finding.`,
	Run:       run,
	FactTypes: []analysis.Fact{(*behaviour)(nil)},
}

func run(pass *analysis.Pass) (any, error) {
	if standard(pass) || pass.Pkg.Path() == root {
		return nil, nil
	}
	s := newSurvey(pass)
	allowed, err := newAllowances(s)
	if err != nil {
		return nil, err
	}
	for _, u := range s.units {
		u.silence(allowed)
	}
	b := newBehaviours(s, allowed)
	b.export()
	for _, u := range s.units {
		b.judge(u)
	}
	b.diagnostics = append(b.diagnostics, s.misfitEditions()...)
	b.diagnostics = append(b.diagnostics, s.droppedCompensations(allowed)...)
	b.diagnostics = append(b.diagnostics, s.misusedFutures(allowed)...)
	slices.SortStableFunc(b.diagnostics, func(a, b analysis.Diagnostic) int { return cmp.Compare(a.Pos, b.Pos) })
	for _, d := range b.diagnostics {
		pass.Report(d)
	}
	return nil, nil
}

// silence drops findings with an allowance, and those that are permitted in the
// role of the unit.
func (u *unit) silence(allowed *allowances) {
	slices.SortStableFunc(u.found, func(a, b finding) int { return cmp.Compare(a.at, b.at) })
	u.found = slices.DeleteFunc(u.found, func(f finding) bool {
		return u.role != ordinary && f.rule.advice(u.role) == "" || allowed.silence(f.at)
	})
}

// judge reports everything in a unit that its role forbids.
func (b *behaviours) judge(u *unit) {
	if u.role != ordinary {
		for _, f := range u.found {
			b.report(u.role, f.at, f.rule, f.what)
		}
	}
	for _, c := range u.calls {
		if c.role == ordinary { // ordinary code may name the function of a ticket
			continue
		}
		causes := b.causes(c)
		first := slices.IndexFunc(causes, func(found cause) bool { return ranked[found.Rule].advice(c.role) != "" })
		if first < 0 || b.allowed.silence(c.at) {
			continue
		}
		found := causes[first]
		what := fmt.Sprintf("%s leads to %s (%s), which", nameOf(c.callee), found.What, found.Where)
		b.report(c.role, c.at, ranked[found.Rule], what)
	}
}

// report adds the diagnostic of a finding. The caller sorts them.
func (b *behaviours) report(in role, at token.Pos, r *rule, what string) {
	effect := r.effect
	switch in {
	case turn:
		effect = "blocks the entity"
	case ticket:
		effect = "blocks the entity or workflow that needs the ticket"
	}
	b.diagnostics = append(b.diagnostics, analysis.Diagnostic{
		Pos: at, Category: r.name, Message: what + " " + effect + ": " + r.advice(in),
	})
}
