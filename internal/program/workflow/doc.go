// Package workflow runs workflows for the Go SDK, without user types: package holdfast
// adds type parameters.
//
// A workflow is a function that waits. Each of its strands is a coroutine. A turn
// delivers events to the run, runs its coroutines until all of them wait, and returns
// their requests as an outcome. A run that waits stays in memory while there is room,
// unless it waits only for a distant time (see cache_keep.go). A run that is not in memory is executed again
// from its journal, entry by entry: deliver the events of the entry, run until all
// coroutines wait, and compare their requests with those of the entry.
//
// Invariants:
//
//  1. A run depends only on its journal: the groups of deliveries, the times of the
//     turns, and the results of local steps. Coroutines run one at a time, in the order
//     of their creation.
//  2. A run in memory is used only if it has processed exactly the journal of the turn.
//     Otherwise it is discarded. Correctness never depends on memory.
//  3. A turn owns its run: the run is not in the cache meanwhile, and no lock is held
//     while user code runs. After a turn that never returns, another turn executes the
//     run again.
//  4. User code that panics, ends its goroutine, or makes other requests than before
//     stops its own run and nothing else.
//  5. A discarded run makes no requests. Its coroutines end by runtime.Goexit, which
//     deferred user code cannot stop, on a goroutine that no turn of a server waits for.
//  6. The number of runs in memory and their estimated size are bounded. A runtime
//     without runs keeps no goroutine, except for idle stacks between Bound and Evict. An erased run leaves memory.
//  7. An outcome and its lists belong to the caller of Turn until it has recorded them and
//     calls Turn again for the run. Their memory then holds the next outcome.
//  8. Inputs of steps are compared by value. A run whose code differs from its journal, or ends before
//     it, takes no step until an operator accepts that. It never waits for an input that it ignores.
//  9. Each step of a compensation, or of a strand that it has started, is marked with the earliest step
//     that the compensation may undo. Marks are no part of a step's hash.
//  10. A turn writes a bounded number of bytes and steps. A full turn ends early, and the next one
//     continues it in a way that user code cannot notice. A result that is too large is an
//     error of its local step or its run.
//  11. The journal of a run with a seed records its ids and random numbers. A call gets the same value in each execution,
//     or the run is parked.
//  12. After its function has failed or was cancelled, a run begins no attempt for it. Compensations and cleanups
//     wait for the steps that are under way, within a bound.
//  13. The stop of a scope ends only the steps and waits within it: see scope.go.
//  14. Local code acts only on durable results, and its time counts: see step_local.go.
//  15. A cancellation hides no result of work that is under way: see cancel.go and cancel_wait.go.
//
// The package stores and sends nothing: an outcome is data. docs/design/workflow-runtime.md describes
// the parts of a run, the states of a step, the end of a run, and the stored format.
package workflow
