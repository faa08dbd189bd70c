// Package replay steps through the log of a data directory, forwards and backwards,
// and shows the state after any record.
//
// Invariants:
//
//  1. The directory is neither changed nor locked: a Replay reads a copy, with links
//     to the files that never change, so a server may have the directory open.
//  2. The state at a position is the fold of all records up to it, as recovery
//     would build it.
//  3. A position whose state is not known is an error (ErrRange): checkpoints have
//     replaced the records before it, or the copy ends before it.
//  4. Of rows, memory has only the instances that the folded records change. A read
//     that fails is an error.
//
// The package runs no code of an application and does not format output.
package replay
