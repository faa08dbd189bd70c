// Package ingress admits requests, sends them to their partitions and returns the replies.
// It takes a msg.Request and gives a msg.Reply; package translate makes the one and renders
// the other.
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
//  5. A request that needs no code also reaches a kind that only the data has.
//  6. An await reports the ends in some partitions although others are away, and leaves no request behind in any.
//
// The package does not know HTTP, except for the paths in the advice of some errors,
// and does not process requests.
package ingress
