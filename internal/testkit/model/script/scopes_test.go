package script

import (
	"slices"
	"testing"
)

func TestEachStatementAboutScopesIsGenerated(t *testing.T) {
	var generated []string
	for seed := range uint64(150) {
		generated = append(generated, Generate(Workflows, seed, nil).Features()...)
	}
	for _, c := range slices.Concat(scoping, stopping, polling) {
		if !slices.Contains(generated, c.op) {
			t.Errorf("no case has %s", c.op)
		}
	}
}
