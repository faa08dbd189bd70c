// Package backup copies the data of a running server to a target, and restores it. A target is an
// archive, which has every point in time, or a follower, which is a data directory.
//
// Invariants:
//
//  1. A restored directory has a prefix of the server's log, and checkpoints or a manifest that have
//     seen no later record. So it is a state that a crash could have left (docs/adr/0002).
//  2. A target that was complete stays so, whenever the backup or the server dies.
//  3. A target gets frames of one history only.
//  4. The catalog of an archive names only objects that were written and read back.
//  5. A data directory is never overwritten, unless it is a follower on which no server has run.
//  6. A directory that was restored or promoted says so, before a server can start on it.
//  7. The bases of an archive share files. A file is deleted only when no base of the saved catalog names it.
//  8. A follower publishes a manifest only with all its files and frames, and after its reader is raised.
//  9. A new base shares no object that the backup has found marked as damaged.
//  10. No server takes the target of a failed restore for a new directory, unless the restore could not write there.
//
// The package does not decode payloads, and does not encrypt.
package backup
