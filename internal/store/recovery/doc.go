// Package recovery rebuilds partitions when a process starts. While it runs, a
// Publisher writes their rows to the host and trims the log; at the next start,
// a Recovery opens the rows and folds the records that follow them. Enter brings older
// data to that form. Revisions reads the last changes of an entity from the log, for operators.
//
// Invariants:
//
//  1. A recovered partition has the state that it had after its last durable
//     record; if that is impossible, recovery fails and the error says why.
//  2. The log keeps every frame that the published checkpoints need.
//  3. A checkpoint that has seen records which are missing in the log is refused.
//  4. A conversion publishes all rows with one manifest. Until then, the old data is whole.
//
// The package starts no goroutines and reads no clocks: a live node recovers
// partitions in parallel, the simulator one after the other.
package recovery
