// Package repartition places the entities of a stopped deployment anew: in another number of
// partitions, or by other affinities. To the application, the result looks like a restart.
// ADR 0027 gives the reasons.
//
// Invariants:
//
//  1. Each instance, dead letter and message that is not consumed is in exactly one new partition.
//  2. Indexes and message numbers of the new partitions follow all old ones. So versions keep
//     growing, and no id of a run, an activity or an invocation is given twice.
//  3. Messages from one instance to another keep their order, and precede later ones.
//  4. A repeated request finds an answer at its new partition, and has no second effect.
//  5. A run keeps the locks that it was granted. Requests for locks visit keys in the new order.
//  6. A delayed start that waits behind a scheduled run still does. The run gets a new number.
//  7. Memory has one instance at a time, the heads, and the instances with locks. A source with checkpoints is held whole.
//  8. All new partitions have the same declared views. The rows of an index move if all old partitions have built them.
//
// The package runs no user code, and does no I/O but through the stores that it is given.
package repartition
