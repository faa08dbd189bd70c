// Package bench measures Holdfast on the machine on which it runs. It is the command bench
// of holdfast.
//
// Each measurement starts a server with the defaults of package server, on a new directory
// of a real disk. Callers in the same process make requests through the typed client or over
// HTTP, one after the other. Between the slices of the work, the same run measures what the
// machine can do at best: appends with fdatasync, and for HTTP an echo server with the same
// client.
//
// Invariants:
//
//  1. Durability is that of production. A file system in memory is refused.
//  2. An operation counts when its answer has arrived without an error. One-way work counts
//     when it is done, and the measured time includes it.
//  3. CPU time is that of the whole process, with callers and clients.
//  4. A run removes the files and the topics of Kafka that it has made, except those of --keep.
//
// With Options.Against, the package runs two versions in turn. It does not compare with stored
// results or with other systems.
package bench
