// Package queue implements queues as entities of a hidden kind (docs/design/queues.md#the-queue-is-an-entity). A queue grants permits
// for tickets; internal/msg/ticket.go has the protocol.
//
// Invariants:
//
//  1. No grant exceeds the concurrency or the rate of the queue, or of the ticket's key. For a callee,
//     the concurrency does not count second permits (docs/design/service-limits.md#callees).
//  2. A start counts against a rate from its grant until Per after it began. A start that is not
//     reported counts until Per after its release.
//  3. Of the tickets that their keys allow, the highest priority goes first. Within a priority the keys
//     take turns by weight, and within a key the oldest ticket goes first.
//  4. After a turn no ticket waits that could be granted, or the reminder is due at once. The reminder is
//     due no later than the first time at which a ticket can be granted.
//  5. A turn makes a bounded number of accesses to maps, also with millions of tickets.
//  6. A key without tickets, recent starts, notes of places and overrides has no data. Such a queue keeps only its limits.
//  7. A queue whose limits no code has told grants nothing, until an operator resumes it.
//  8. While an offered permit keeps a callee waiting, a recall or its answer is on its way.
//
// A queue is one entity, so it does not grow with the number of partitions.
package queue
