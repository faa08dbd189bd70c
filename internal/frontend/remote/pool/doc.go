// Package pool is the server's side of programs in other processes. It accepts
// their sessions, forwards their requests to entities, and lets them attempt
// invocations. A table of package place makes the decisions; the pool gives it the events
// of connections, clock and log groups, and performs its effects.
//
// Invariants:
//
//  1. The number of an attempt is durable before a process gets it.
//  2. Requests of an attempt reach its entity only while the attempt is current.
//  3. The effects of the table are performed before the pool is unlocked, and none of them waits.
//
// A Model decides which entity gets a request, and what an invocation does to it.
package pool
