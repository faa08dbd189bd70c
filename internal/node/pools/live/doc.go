// Package live runs both sides of package pools with sessions, goroutines and clocks: a Hub in each node,
// and a Runner in each worker.
//
// Invariants:
//
//  1. The frames of a connection arrive in the order in which package pools has sent them.
//  2. A node of a cluster writes nothing while it has no lease, because each frame renews that of a worker.
//  3. A worker ignores frames of a log group unless they come from the owner that it has reached last.
//  4. The requests of activities are those of the HTTP interface, in frames. The server decides about
//     their rights.
package live
