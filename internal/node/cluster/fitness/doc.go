// Package fitness decides which nodes of a cluster can do the work of an owner (docs/design/clusters.md#nodes-that-are-cut-off).
//
// An owner needs its database, the other owners and its bucket. Each node stores a report about them with its beats,
// and all nodes derive their verdicts from the same reports.
//
// Invariants:
//
//  1. Once the reports have stood for settleTime, no lost link remains between nodes that are not cut off, unless all nodes leave.
//  2. A node is unfit only beside one that is fit and stays. So a fault that all nodes share moves nothing.
//  3. A link is lost only by the time in which both of its nodes beat. A slow, paused or dead node loses none.
//  4. A repaired link counts against its nodes until it has passed a trial, which doubles with each relapse.
//  5. The moves that follow from a verdict do not reverse it.
//
// The package is passive, and no guarantee about data depends on it. Package watch finds the dead nodes.
package fitness
