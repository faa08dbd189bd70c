// Package ids makes the ids, random numbers and nonces of one run. All of its formulas are stored format.
//
// Invariants, for a run with a seed:
//
//  1. A replay gets the recorded values in their order, or Source.Shifted reports that it may not have.
//  2. A new value depends on the signals and promises that the run has received, and on no result of a step.
//  3. After a restart, a strand finds the offered values again by its own Position.
//
// The package knows neither the cursor nor the scheduler: its caller passes step numbers and positions.
package ids
