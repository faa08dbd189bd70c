// Package teams consists of tests of calls between applications. One table of scenarios, with their right values, runs
// against a monolith of orders, payments and shipping, and against the same code as separate applications: in virtual
// time, in the simulator, and as real processes. See docs/testing.md.
//
// Invariants:
//
//  1. The code of the teams uses only the public API, and does not know where the other teams' kinds run.
//  2. A scenario has the same values in each layout, unless docs/guide/how-to/remote.md names the difference.
//  3. After the last request has arrived, the books and dead letters are still as wanted, and the caller keeps no entity for it.
package teams
