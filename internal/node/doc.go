// Package node runs log groups. For each, it recovers the partitions from a host, and runs
// their loops, the committer, executors and activities. A Node has one log group with all
// partitions; a ClusterNode has those that it owns in a cluster.
//
// Invariants:
//
//  1. A node answers no request before recovery is complete.
//  2. The log keeps every frame that recovery of any partition needs.
//  3. Close stops in this order: admission, activities, handlers, loops. As far as its
//     context allows, it first waits for admitted requests and running activities. The
//     result of an activity is durable before the handlers stop, and the rows are
//     published last.
//  4. The ingress of a node is not ready while requests would hang: see package readiness.
//  5. A log group that serves has passed recovery.Enter. A turn gets only the rules that the host's format allows.
//  6. The indexes of a program cannot end or keep a loop.
//  7. The clock of a log group is no earlier than its data. The nodes of a cluster share one time.
//  8. A log group with held data writes no record, and runs only reads, until its activation.
//
// The package opens no port: a ClusterNode gets its listener from the caller.
package node
