package node

import (
	"context"
	"errors"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/census"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// Unended reads the data of a host. It calls each with a turn for each workflow that has not
// ended, as engine.Partition.Unended does, and returns the data for which the program has no code.
// It runs no code of the program and writes nothing. The caller closes the host.
func Unended(ctx context.Context, c Config, each func(*msg.Turn)) (unknown []*census.Finding, err error) {
	g := newGroup(c.withDefaults())
	defer g.closeStore()
	defer rows.Catch(&err)
	_, _, recovered, err := g.recover(ctx, nil, false)
	if err != nil {
		return nil, err
	}
	if _, err := recovery.CheckKinds(recovered, c.Program.Describe().Kinds); err != nil {
		return nil, err
	}
	all := census.New(c.Program.Describe())
	for _, r := range recovered {
		for t := range r.Engine.Unended {
			each(t)
			if err := errors.Join(ctx.Err(), field.FailureOf(t.State.Fields)); err != nil { // a program recovers from panics
				return nil, err
			}
		}
		all.Partition(r.Engine)
	}
	return all.Findings(), nil
}

// censusLinesMax is the largest number of lines that logCensus writes.
const censusLinesMax = 50

// censusRows is the number of instances of each kind that a start reads from the store of a partition.
const censusRows = 8

// logCensus writes to the log which stored data has no code in the program.
func (g *group) logCensus(recovered []partition.Recovered) {
	defer rows.Catch(new(error)) // the store reports damage
	all := census.New(g.config.Program.Describe())
	for _, r := range recovered {
		r.Engine.Sample(censusRows, func() { all.Partition(r.Engine) })
	}
	findings := all.Findings()
	if more := len(findings) - censusLinesMax; more > 0 {
		g.config.Logger.Warn("more stored data has no code", "findings", more, "cure", "the command workflow check lists all")
		findings = findings[:censusLinesMax]
	}
	for _, f := range findings {
		g.config.Logger.Warn("stored data has no code", "what", string(f.What), "kind", f.Kind, "name", f.Name,
			"count", f.Count, "example", f.Example, "cure", f.Cure)
	}
}
