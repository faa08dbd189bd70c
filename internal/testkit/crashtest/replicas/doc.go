// Package replicas consists of tests. They run replicas as processes, kill and freeze them, and
// operate them with the command line.
//
// Invariants:
//
//  1. At the end of a test, none of its processes is left.
package replicas
