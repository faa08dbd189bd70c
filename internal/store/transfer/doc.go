// Package transfer moves the data of a stopped deployment from one site to another: from a data
// directory to a cluster, back, or to another directory. It recovers all partitions, places the entities anew if necessary,
// and writes them as rows, also if the source has checkpoints. The log of the target begins empty.
//
// Invariants:
//
//  1. At most one of the two sites is live: the target becomes live after the source is marked as
//     moved.
//  2. The source is marked after all state of the target was published and read back.
//  3. A transfer that ends at any point can be repeated. Before the mark it begins again; after the
//     mark it only makes the target live.
//  4. A refused transfer changes the data of neither site, and no transfer deletes that of its source.
//  5. The target has the format of the source, or msg.FormatServedMin if that is newer. Only a server raises it further.
package transfer
