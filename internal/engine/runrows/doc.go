// Package runrows is the index of a partition's runs: a row for each run, sorted by workflow, class and start, and
// the number of rows in each group. So a page of runs and its totals read no other runs (docs/design/indexes.md#the-index-of-runs).
//
// Invariants:
//
//  1. A run has at most one row. Its Listing names that row, and is stored with the run in the same batch.
//  2. The groups count the rows as the last batch has left them.
//  3. In a complete table, each run has a row, or a change that no batch has yet.
//  4. A Reader shows the rows as they were when it was made, and any goroutine may use it.
//
// The rows have no input, result or error. Package scan decides the class of a run.
package runrows
