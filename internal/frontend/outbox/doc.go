// Package outbox reads the outbox table in a user's PostgreSQL as a broker with one partition (docs/design/sources-and-sinks.md#outboxes).
//
// Invariants:
//
//  1. A row gets its offset after its commit, under the lock of its topic. So offsets have no gaps, and an open
//     transaction delays no other row. No statement waits long for the lock of a row of holdfast_outbox.
//  2. Of two rows that one statement numbers, the one that was inserted first has the lower offset.
//  3. A reader continues only if the row before its position still has the mark that it had when it was read. A mark
//     stands for all rows up to its own, so that of a deleted row follows from the next one.
//  4. A row is deleted only if the one source of its topic has been durably past it for the retention.
//  5. Each transaction is one round trip, and leaves nothing in its session. So a pooler can be in between, and a
//     reader that is cut off holds no lock.
//  6. The offsets before checked_position, also in a backup, name the same rows for the table and for its source.
package outbox
