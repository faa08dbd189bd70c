// Package openrows is the index of a partition's open work: its timers, its waiting items, and the entities that the
// overview reports. It also counts the entities of each kind. So those lists and the overview read no idle instance
// (docs/design/indexes.md#the-index-of-open-work).
//
// Invariants:
//
//  1. An instance has one row for each of its Entries, which are stored with it in the same batch.
//  2. The groups count the rows and the entities as the last batch has left them.
//  3. In a complete table, each instance has its rows and is counted, or has a change that no batch has yet.
//  4. A Reader shows the rows as they were when it was made, and any goroutine may use it.
//
// The rows only name instances. Lists take everything else from the instances themselves.
package openrows
