// Package embedded implements a host in a directory of a local disk, for a single
// node. docs/design/data-directory.md explains it; docs/guide/reference/log-format.md specifies
// the bytes.
//
// Invariants:
//
//  1. A frame is in the log whole or not at all; its checksum decides.
//  2. A frame is written only after the sync of the previous frame has returned, so
//     only the last frame can be torn. Any other invalid bytes are damage, and Open
//     fails. The number of the newest durable frame is noted outside the log; a log
//     that ends before it is damaged too. A [Copy] is the exception: it syncs
//     several frames together.
//  3. Open writes the last frame again, to a new file, before a caller can read it:
//     until then the frame may exist only in the page cache.
//  4. A file gets its final name after its content is durable. The name is durable
//     after a sync of the directory.
//  5. Frames from an earlier use of a file are never read: each use has its own salt.
//  6. After a failed write or sync, nothing more is written.
//  7. A file of host.Files never changes. It stays while a manifest that a restart may find
//     names it.
//  8. After a purge, no file has a byte of the purged frames, also not from an earlier use.
//  9. No data directory is created directly inside another one, or inside a backup.
//
// The package does not interpret frames and slices, and does not retry writes.
package embedded
