// Package driver runs the loops and the committer of a live node, each on a
// goroutine of its own. A simulator replaces it.
//
// Invariants:
//
//  1. One goroutine at a time uses a loop, under the lock of its desk: the
//     loop's own goroutine, or one that brings a command to an idle loop. The
//     committer is used under the lock of its Buffer.
//  2. One goroutine appends to the log, one frame at a time: that of the driver, or
//     in a cluster those of the Joint, which serves all log groups of the node.
//  3. Stop returns when every goroutine and every turn has ended.
//  4. The loop's own goroutine wakes up for work that is due and for inputs that
//     arrive during a turn: no work depends on another caller.
package driver
