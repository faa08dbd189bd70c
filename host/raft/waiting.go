package raft

import (
	"fmt"
	"strings"
)

// ifLost ends the explanations for a missing leader. No replica can tell whether the others will return.
const ifLost = `; if most replicas have lost their data, see "From replicas to a single server" in docs/guide/how-to/three-replicas.md`

// explainWaiting returns the reason why a replica without entries has no leader. Firsts has the first data of each
// member that waits too.
func (s *Status) explainWaiting(waiting string, own state, firsts []*state) string {
	var differences, problems strings.Builder
	for i, first := range firsts {
		m := &s.Members[i]
		switch {
		case first == nil && m.Problem != "":
			fmt.Fprintf(&problems, "; replica %d: %s", m.ID, m.Problem)
		case first != nil && !first.sameData(own):
			m.Problem = fmt.Sprintf("begins with other data: %v", *first)
			fmt.Fprintf(&differences, ", replica %d with %v", m.ID, *first)
		}
	}

	if differences.Len() > 0 {
		return fmt.Sprintf("no leader: this replica begins with %v%s: stop all replicas, and prepare all their directories anew, "+
			"with the same --partitions and the single server's data if there is one, because they have stored each other's keys", own, &differences)
	}
	return "no leader: " + waiting + problems.String() + ifLost
}
