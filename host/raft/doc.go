// Package raft implements a host on three or five processes, which need no other system. Each
// process is a [Replica]. One of them leads and has the [Host]; the others follow.
// docs/adr/0033 gives the reasons for the design.
//
// Frames and epochs go through a log of package replica/raft. Each replica applies them to its
// copy, which is a data directory of package embedded. Followers fetch checkpoints, or a manifest
// and its files (docs/adr/0074), from the leader's copy, and also frames that the log does not have
// any more.
//
// Invariants:
//
//  1. Append returns when its frame is durable on a majority of the replicas.
//  2. A copy has only committed frames.
//  3. A replica drops entries of the log, or accepts a snapshot of it, only when their frames are
//     durable in its copy. So each replica can lead without fetching anything.
//  4. A copy has all frames that its checkpoints or its manifest need. A new leader may have older
//     ones than the last one had published, with a longer log.
//  5. A Host belongs to one term. It refuses all work when its replica has stopped leading.
//  6. Confirm asks a majority. No clock is trusted.
//  7. A copy has the format of a frame before it has the frame. A replica that does not know the
//     format stops at the frame, and gets no data from other copies.
//  8. The log has the raise to a format with files before any copy has a manifest, and a copy has
//     that format before it has one. The leader keeps the files of a manifest while a follower
//     fetches them.
//  9. A copy has the format of a snapshot before its replica accepts the snapshot.
//  10. An unfit leader hands over if another replica is fit, and only then (docs/adr/0178).
//  11. A replica without a history votes only in the first election of a log (docs/adr/0179). The election
//     needs all first replicas, with the same data (docs/adr/0249).
//  12. A caller can end each wait for a majority: by its context, or else by Host.Interrupt.
//
// The package does not divide work among the replicas, and does not repair a damaged replica: a
// new one replaces it, under a new ID.
package raft
