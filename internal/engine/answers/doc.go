// Package answers keeps the table of remembered answers of a partition: the result
// of each request that has an identity, so that a repeat gets the same answer and
// the request takes effect once.
//
// Invariants:
//
//  1. A pending entry is never pruned.
//  2. The table holds at most one entry for each session: its newest answer.
//  3. Entries that have ended are pruned oldest first, none before Retention.
//
// The package reads no clock, and prunes only up to an index that the engine has
// recorded: replaying the records gives the same table.
package answers
