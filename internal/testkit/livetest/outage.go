package livetest

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Outage names processes in the order of their ends, and in that of their returns.
type Outage struct{ Ends, Returns []string }

// Outages returns each order in which some of the processes can end, with each order in which they can return.
func Outages(processes ...string) (table []Outage) {
	for _, ends := range orders(processes) {
		for _, returns := range orders(ends) {
			if len(returns) == len(ends) {
				table = append(table, Outage{ends, returns})
			}
		}
	}
	return table
}

// SampleOutages returns all outages in the long form. The short form has that of each process alone, one in which
// all of them end, and one of the others.
func SampleOutages(t testing.TB, processes ...string) []Outage {
	t.Helper()
	var alone, partial, total []Outage
	for _, o := range Outages(processes...) {
		switch len(o.Ends) {
		case 1:
			alone = append(alone, o)
		case len(processes):
			total = append(total, o)
		default:
			partial = append(partial, o)
		}
	}
	return slices.Concat(alone, fulltest.Sample(t, 1, partial), fulltest.Sample(t, 1, total))
}

// orders returns each order of one or more of the names.
func orders(names []string) (found [][]string) {
	for i, first := range names {
		found = append(found, []string{first})
		for _, rest := range orders(slices.Concat(names[:i], names[i+1:])) {
			found = append(found, append([]string{first}, rest...))
		}
	}
	return found
}
