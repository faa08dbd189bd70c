// Package cli is the command line of holdfast: commands that send requests to a server,
// commands that read a data directory, and the command that runs a server.
//
// Invariants:
//
//  1. The exit code is 0 if the command has succeeded, 2 if the command line is invalid,
//     and 1 otherwise.
//  2. Standard output has only results. With --json they are JSON, one object on each
//     line.
//  3. A command changes something once, even if it repeats its request. Package client
//     ensures that, by the table of package operations: it repeats no change that lacks an identity.
//  4. An argument that is valid JSON is never taken for a flag.
//  5. A command ends after --timeout, or refuses the flag.
//  6. Each flag for a duration accepts days.
//  7. Input passes through package textfile, and output through package terminal. Exceptions are
//     an answer that is not JSON, unless it goes to a terminal, and the output of other programs.
//
// The package does not use the globals of package os: Process has the arguments, the
// environment and the standard streams, so that tests run commands as functions.
package cli
