// Package world runs the production code of a node, or of a cluster, in a simulated world: one
// goroutine, one seed, virtual time. Loops, committer, recovery, publisher, ingress and
// connections are those of a live node. The world replaces the driver, the clock, the
// disk, the network, the executors and the process itself. In a cluster, relay,
// member, plan, watch and wire are production code, too, and package datacenter replaces
// the links and the database.
//
// Make a World with New, add clients and checks, and call Run. Clients are coroutines
// with a connection to the node. Faults happen at random, each kind at its own rate,
// or as a Schedule lists them. The world checks the claims of type Checker while it
// runs, and ends with the first violation. Shrink makes the schedule of a violation
// smaller.
//
// Invariants:
//
//  1. The same Config with the same clients gives the same trace, byte for
//     byte, on any machine.
//  2. A process that has died has no effect outside, and only its disk is left.
//  3. After the last fault, every request ends within a bound of virtual time.
//  4. A world passes only if all accepted work has a Fate or still waits, and every wait
//     can end.
//
// The package does not simulate nodes with different versions. A seed does not repeat a
// handler that reads the wall clock or global randomness, starts goroutines,
// or depends on the order of a map.
package world
