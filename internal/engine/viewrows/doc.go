// Package viewrows keeps the sorted rows of a partition's views, and the sets of changed rows for their feeds.
// Memory has only the changes that the store may lack (docs/design/views.md#rows-belong-to-their-instances).
//
// Invariants:
//
//  1. The rows of a view are those of the store, without those of purged instances, under the changes in memory.
//  2. Each change of a row is also in the open set of each feed of its view.
//  3. A Reader shows the rows as they were when it was made, and any goroutine may use it.
//  4. Deleting the rows of a large map reads nothing within a step: the writer of the next batch finds them.
//  5. A row that comes and goes between two batches is in neither, except in the sets of feeds.
package viewrows
