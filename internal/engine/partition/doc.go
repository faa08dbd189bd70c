// Package partition drives engines: loops that step the partitions they own,
// and the committer that writes their records in frames. Both are passive
// values, which package driver runs on goroutines and a simulator in one.
//
// Invariants:
//
//  1. Order rule: a step's records have their positions in the open buffer
//     before any of the step's effects leave the loop.
//  2. Release rule: a reply leaves the loop only when the log is durable at the
//     position of the newest record that it has seen, and an activity only when
//     the log is durable at that of the record that asks for it. The turn of a
//     read is Direct only if that holds: then its executor may reply.
//  3. A frame is handed out only after the one before is durable.
//  4. A batch leaves the loop only when the log is durable at its last record.
//  5. After a failed write nothing is released any more: held requests get the
//     error that their outcome is unknown, and no activity begins.
//  6. An activity that was interrupted before it left the loop never begins.
//  7. A command leaves for another log group only when the loop's records are durable,
//     or when a Joint has tied the two groups.
//
// The package does not start goroutines, read clocks, lock or wait, and it does
// not run handlers.
package partition
