// Package table writes the rows of views to tables of a user's PostgreSQL (docs/design/views.md#the-sink-of-a-view).
//
// Invariants:
//
//  1. One transaction changes rows and the position of their partition, and only if the batch continues that position.
//     So the incarnation, the set and the place of a position only grow.
//  2. A table with another shape, or with rows that the sink has not written, is not changed.
//  3. SQL has no value of a row, and names only in quotes.
//  4. PostgreSQL takes each row: characters that it refuses are replaced.
//  5. No error contains a secret.
package table
