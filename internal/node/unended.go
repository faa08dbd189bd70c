package node

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/census"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// Unended reads the data of a host. It returns a turn for each workflow that has not
// ended, as engine.Partition.Unended does, and the data for which the program has no code.
// It runs no code of the program and writes nothing. The caller closes the host.
func Unended(ctx context.Context, c Config) (turns []*msg.Turn, unknown []*census.Finding, err error) {
	g := newGroup(c.withDefaults())
	_, _, recovered, err := g.recover(ctx, nil)
	if err != nil {
		return nil, nil, err
	}
	if _, err := recovery.CheckKinds(recovered, c.Program.Describe().Kinds); err != nil {
		return nil, nil, err
	}
	all := census.New(c.Program.Describe())
	for _, r := range recovered {
		turns = append(turns, r.Engine.Unended()...)
		all.Partition(r.Engine)
	}
	return turns, all.Findings(), nil
}

// censusLinesMax is the largest number of lines that logCensus writes.
const censusLinesMax = 50

// logCensus writes to the log which stored data has no code in the program.
func (g *group) logCensus(recovered []partition.Recovered) {
	all := census.New(g.config.Program.Describe())
	for _, r := range recovered {
		all.Partition(r.Engine)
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
