//go:build integration

package vet_test

import (
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/holdfast-io/holdfast/internal/cli/vet"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// The packages of testdata carry their findings in comments: on a line with
// // want, the patterns are found and nothing else; on every other, nothing.
// The stub of package holdfast there declares what the analyzer looks at.

func TestFindingsAreThoseOfTheComments(t *testing.T) {
	fulltest.Slow(t, "analyses the standard library from source")
	analysistest.Run(t, analysistest.TestData(), vet.Analyzer,
		"example.com/allows",   // one reason silences one finding
		"example.com/calls",    // calls are followed in the package and beyond
		"example.com/clean",    // what is deterministic, ordinary or a test is left alone
		"example.com/clocks",   // what differs in each execution is found
		"example.com/handlers", // in handlers, only waiting is reported
		"example.com/library",  // ordinary code has no findings, but facts
		"example.com/loops",    // the order of a map is reported only if it has an effect
		"example.com/queues",   // a ticket must not wait, and only clients change queues and schedules
		"example.com/streams",  // only activities write to streams
		"example.com/threads",  // what ends the process or outlives a workflow is found
		"example.com/waits",    // what waits is found in everything that takes the context
	)
}
