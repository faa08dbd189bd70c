// Package outbox reads the outbox table in a user's PostgreSQL as a broker with one partition (docs/adr/0163).
//
// Invariants:
//
//  1. A row gets its offset after its commit, under the lock of its topic. So offsets have no gaps, and an open
//     transaction delays no other row.
//  2. Of two rows that one statement numbers, the one that was inserted first has the lower offset.
//  3. A reader continues only if the row before its position still has the random mark that it had when it was read.
//  4. A row is deleted only if the one source of its topic has been durably past it for the retention.
//  5. Each transaction is one round trip, and leaves nothing in its session. So a pooler can be in between, and a
//     reader that is cut off holds no lock.
package outbox
