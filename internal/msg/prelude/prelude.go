// Package prelude marks the renewing start that precedes a request to a run. Its sender waits only for the request's
// reply, so a long conversation must not fill the run's list of callers. See docs/design/starts-and-signals.md#renewing-starts.
//
// Invariants:
//
//  1. The mark changes only the answer of its own start, so any caller may set it.
package prelude

import (
	"maps"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Header is the mark. It is an ordinary header, which every transport passes on.
const Header = "holdfast-prelude"

// Mark returns a copy of a start's headers with the mark.
func Mark(headers map[string]string) map[string]string {
	marked := map[string]string{Header: "true"}
	maps.Copy(marked, headers)
	return marked
}

// Is reports whether a start is a prelude.
func Is(start *msg.Message) bool {
	return start.OnConflict == msg.ConflictRenew && msg.HeaderOf(start.Headers, Header) != ""
}
