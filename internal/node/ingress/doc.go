// Package ingress checks the requests of clients, sends them to their partitions and
// returns the replies.
//
// Invariants:
//
//  1. New work is refused here while the disk is full, before any partition has stored a part of
//     it. Reads are not. Partitions refuse for lack of memory themselves.
//  2. Each admitted request gets one reply: from its partition, or an error because
//     its context is done.
//  3. Random numbers and the time enter here and travel with the request.
//  4. Operations on workflows reach only workflows; operations on entities reach only
//     entities.
//  5. [Translate] makes every request that a client has sent, in process or over HTTP.
//
// The package does not know HTTP, except for the paths in the advice of some errors,
// and does not process requests.
package ingress
