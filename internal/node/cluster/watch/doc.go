// Package watch decides from the beats of a cluster which nodes are dead, and how long this
// node may answer without asking.
//
// A node may answer reads for Lease after the start of its last beat. Others call it dead
// when they have seen no new beat for longer than that, by their own clocks.
//
// Invariants:
//
//  1. A node whose lease lasts is not called dead, as long as the clocks of nodes run at
//     rates that differ by less than a quarter.
//  2. An outage of the database makes no node dead: what a node has not seen while its own
//     beats failed does not count.
//
// Times are monotonic and are never compared between nodes.
package watch
