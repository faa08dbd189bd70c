// Package database runs PostgreSQL servers for tests and drills.
//
// New creates an empty server in a directory of its own. The server listens on loopback
// and ends with the process that started it.
//
// PoolerForTest puts PgBouncer before a server. VolatileForTest starts a server whose power a test can cut.
//
// The programs of PostgreSQL are found in the directory that HOLDFAST_POSTGRES names, in
// PATH, or where packages of Linux distributions and Homebrew install them.
//
// Invariants:
//
//  1. On Linux, a server does not outlive the process that started it.
//  2. Stop and Kill keep the data, and Start reads it again.
//  3. After CutPower, a file has only bytes that a sync has reached.
package database
