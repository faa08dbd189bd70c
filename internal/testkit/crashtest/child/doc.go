// Package child runs a Holdfast server as a child process, which a test or a
// drill kills.
//
// Invariants:
//
//  1. The address of the server comes from its log: no port is reserved, and
//     nothing polls.
//  2. Kill leaves the process no time to react, and returns when it has ended.
//
// The package does not import testing: a program that users run may kill
// servers, too. Package crashtest is for tests.
package child
