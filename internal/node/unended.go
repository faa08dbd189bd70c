package node

import (
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/node/census"
)

// censusLinesMax is the largest number of lines that logCensus writes.
const censusLinesMax = 50

// censusRows is the number of instances of each kind that a start reads from the store of a partition.
const censusRows = 8

// logCensus writes to the log which stored data has no code in the program.
func (g *group) logCensus(recovered []partition.Recovered) {
	description, parts := g.config.Program.Describe(), make([]*census.Census, len(recovered))
	g.readPartitions(len(recovered), func(n int) {
		defer rows.Catch(new(error)) // the store reports damage
		parts[n] = census.New(description)
		p := recovered[n].Engine
		p.Sample(censusRows, func() { parts[n].Partition(p) })
	})
	all := census.New(description)
	for _, part := range parts {
		all.Merge(part)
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
