// Package streak tests with real processes that crashes count against an activity only in a row: on a single server,
// on replicas and in a cluster. It also tests the pause after four such crashes. It has only tests.
//
// Invariants:
//
//  1. A test ends only the processes that it has started.
package streak
