// Package steering consists of tests of the methods with which a program controls its schedules and finds its runs, and of
// the functions that tell its code about its own run. See docs/design/schedules.md#programs-steer-their-schedules.
//
// Invariants:
//
//  1. One script gives the same transcript with each kind of client, in each kind of deployment, and in the simulator.
//  2. A server, a node or a worker of the last release does not change that transcript.
package steering
