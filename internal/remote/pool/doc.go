// Package pool is the server's side of programs in other processes. It accepts
// their sessions, forwards their requests to entities, and lets them attempt
// invocations.
//
// An actor is placed at a process that offers its type, chosen at random. It stays there
// until the process deactivates it, ends, or has far more actors than another one. The
// placement is not durable: the processes report what they run to a restarted server, and
// to each new owner of a log group in a cluster.
//
// Invariants:
//
//  1. The pool accepts the results of at most one attempt of an invocation. Before
//     it makes another attempt, the number of that attempt is durable and the calls
//     of the one before have ended.
//  2. Requests of an attempt reach its entity only while the attempt is current.
//  3. A process may resume its session within a lease after its connection broke, but not
//     after a Goodbye.
//  4. An actor moves to another process only after the first has deactivated it, has ended
//     or has lost its lease.
//  5. A node places no actor of a log group before each process has reported on the group,
//     or has been out of reach for a lease.
//
// A Model decides which entity gets a request, and what an invocation does to it.
package pool
