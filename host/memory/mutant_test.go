//go:build invariants

package memory

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestSuiteReportsTheRemovalOfANamedFile(t *testing.T) {
	invariant.Plant(invariant.RemoveNamedFile)
	defer invariant.Plant(invariant.None)
	cases := hosttest.Cases()
	c := cases[slices.IndexFunc(cases, func(c hosttest.Case) bool { return strings.HasPrefix(c.Name, "a file stays") })]
	if _, failed := hosttest.Fails(c, harness()); !failed {
		t.Errorf("the case %q does not report it", c.Name)
	}
}
