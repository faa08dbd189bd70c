// Package crashtest serves an application in a process of its own and kills that
// process, for tests of programs that must not notice.
//
// Invariants:
//
//  1. A process is killed, never stopped: nothing happens that would happen at an
//     orderly end.
//  2. The next process serves the same data at the same address, so that a
//     client goes on.
//  3. At the end of its test no process is left.
//
// The package does not cut the power: the next process finds all that a process
// has written to its files. Package internal/base/simdisk cuts the power. A program
// that kills servers and is no test uses package child.
package crashtest
