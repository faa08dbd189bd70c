// Package services runs services written with the Restate SDKs. Each invocation is a run of a workflow.
//
// Invariants:
//
//  1. A kept fold is used only if its last turn has made the last entry of the journal.
//  2. Only hidden requests and messages start or signal an invocation.
package services

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/program"
)

// NewProgram returns the program of invocations, objects and the registry. The performer runs their attempts.
func NewProgram(retention time.Duration, attempts program.Performer) program.Program {
	panic("unbuilt")
}
