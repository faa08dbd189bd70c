package livetest

import "slices"

// Outage names processes in the order of their ends, and in that of their returns.
type Outage struct{ Ends, Returns []string }

// Outages returns each order in which some of the processes can end, with each order in which they can return.
// Unless all is set, they return only in the order of their ends.
func Outages(all bool, processes ...string) (table []Outage) {
	for _, ends := range orders(processes) {
		for _, returns := range orders(ends) {
			if all && len(returns) == len(ends) || slices.Equal(returns, ends) {
				table = append(table, Outage{ends, returns})
			}
		}
	}
	return table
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
