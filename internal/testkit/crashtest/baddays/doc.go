// Package baddays consists of tests. They run the nodes of a cluster as processes on a real
// PostgreSQL, and let inputs, versions and the database misbehave. One drill kills nodes and workers
// under the limits of queues, also with a single server. Another cuts the power of all nodes and the database.
//
// Invariants:
//
//  1. Each test has a database of its own.
//  2. At the end of a test, none of its processes is left.
package baddays
