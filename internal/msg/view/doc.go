// Package view has the nouns of views: sorted rows that indexes derive from entities and runs
// (docs/design/views.md#rows-belong-to-their-instances).
//
// A source is a part of an instance for which an index makes rows: its root or its run, or one entry of a map.
// The instance keeps the rows of each source as one entry of a hidden map, and the engine derives the sorted rows
// from the changes of that map.
//
// Invariants:
//
//  1. The order of places is that of group, order, kind, key, source, and the order in which equal rows were added.
//  2. A group is never empty. The empty group has a row for each source that could not be indexed.
//  3. Merge returns no row before which a partition may have another one.
//  4. The Sum of a page covers exactly the rows of its Count, or is nil.
package view
