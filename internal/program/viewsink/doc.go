// Package viewsink implements the sinks of views, which copy rows to a table or a topic (docs/design/views.md#the-sink-of-a-view).
// A sink is one entity of a hidden kind. Its activity reads a feed in each partition, and the feeds have the positions.
//
// Invariants:
//
//  1. A feed advances only when the target has all rows of its sealed set, but for those that an operator has skipped,
//     or that have a later state in the open set.
//  2. An incarnation writes all rows of the view, and only then removes those of earlier ones. It writes nothing
//     before the log says that its feeds are open. Incarnations grow.
//  3. A sink whose feed or whose table's position is lost begins a new incarnation.
//  4. A sink pauses after a restore, and if its target has later writes than its own.
//  5. The entity of a deleted sink stays until its feeds are closed.
//  6. An idle sink writes nothing.
//  7. A refused row holds up only the later rows of its partition.
//  8. With transactions, a broker gets no set after a later one.
//  9. A refused change that is left out removes no row from the target. The log has its omission, and sends its dead
//     letter, before the partition continues. It has the end of an omission before the feed advances.
//
// A sink has one activity, so it does not grow with the number of partitions.
package viewsink
