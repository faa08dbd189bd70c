// Package consoletest consists of the tests of the console. They are not in its directory because
// they need SQLite, which "go mod tidy" would then fetch for each user of package server.
//
// Invariants:
//
//  1. The tests use only the exported names of the console.
package consoletest
