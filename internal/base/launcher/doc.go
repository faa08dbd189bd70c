// Package launcher runs other programs as child processes that do not outlive
// this one.
//
// Invariants:
//
//  1. Exited is closed once, when the process has ended and all its output has
//     been written.
//  2. On Linux the kernel kills the process when this one dies, even of a signal
//     that cannot be caught.
//  3. With Config.WholeGroup the children of the process end with it, if they stay in its
//     group. After the death of this process, that needs /bin/sh. On Windows, Start refuses it.
//
// The package restarts nothing.
package launcher
