// Package scan answers surveys: it filters, counts and orders the instances that a partition
// shows to it.
//
// Invariants:
//
//  1. A slice does a bounded amount of work, plus that for one instance. Other commands run
//     between two slices.
//  2. The slices of a survey visit each instance at most once, and every instance that exists
//     from the first slice to the last.
//  3. The slices of a view show the durable state at the first one, or the view fails.
//  4. A survey changes nothing.
//
// A survey that the index of runs answers (index.go) reads that outside of the loop, in its first slice.
package scan
