// Package member decides what a node does in its cluster after each beat: which nodes it
// declares dead, which log groups it opens, which it takes over from other nodes, and which
// it stops because another node owns them.
//
// Invariants:
//
//  1. A node opens a log group only if no living node owns it, or if its owner has yielded
//     it. Storage compares the epoch, so that one of several nodes succeeds.
//  2. A log group that a newer epoch belongs to is closed.
//  3. A log group that was yielded and has no new owner after YieldMax is opened again.
//  4. No log group stays without a node that runs it, or at a node that leaves, beside a node that can
//     open it. An owner that does not run it yields it to all, and after Overdue they all try.
//  5. Log groups move by their load only while all nodes report that they take part. Pins override a
//     placement, and any change of the nodes ends it for good. Each of its moves ends in at most one fault.
//  6. A node that is cut off opens no log group. It stops those that it owns, and only then makes them vacant.
//  7. A node takes over up to TakesMax log groups at once from nodes that leave or are drained, and otherwise
//     one. It begins none while a log group is vacant, and waits for no owner that may be dead.
//
// The package is passive: the caller beats, opens and closes, and reports the results.
package member
