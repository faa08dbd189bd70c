// Package raft is a replicated log: all nodes apply the same entries in the same order. It
// runs the algorithm of go.etcd.io/raft/v3 as a component, and takes over the duties that the
// library leaves to its caller: the order of writes and messages, timers, snapshots and members.
//
// It assumes that nodes fail only by stopping, that a node which has lost its disk returns
// under a new ID, and, for progress, that a majority of the voters can reach each other.
//
// Invariants:
//
//  1. Two nodes never apply different entries at one index.
//  2. An entry is applied only when it is durable on a majority of the voters.
//  3. A read sees all entries that any node had applied when the read began. No clock is
//     trusted for that.
//  4. Members change one at a time, through the log. An ID is never used twice.
//  5. Only a leader's clock ticks in the library, whose election timeouts come from
//     crypto/rand. This package starts elections, so a seed repeats a run.
//  6. A snapshot without an answer is reported to the library as failed, and sent again.
//  7. A snapshot that exceeds a message travels in pieces. The leader keeps that snapshot, and
//     the entries after it, until the receiver has caught up.
//  8. With Config.Wary, nodes without entries elect a leader only if no first voter has one.
//  9. With Config.Wary, a node with entries takes no message from another group.
//
// Its bounds are the entries of two snapshot intervals, 64 MiB of uncommitted entries, and
// 65,536 waiting proposals and reads each. A member that is further behind than four times the
// size of its snapshot in pieces gets a newer one. Without Config.Accept, it keeps only 4 to 8 MiB of
// applied entries in memory, and a leader also those that a member lacks.
//
// The package does not repeat a lost proposal, and does not detect a repeated one. It can be
// simulated but not explored, because the library has random state.
package raft
