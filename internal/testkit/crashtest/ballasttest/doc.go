// Package ballasttest pushes the state of a drill out of memory, although that state is small.
//
// A server with the least --memory serves some entities that are each larger than all its room for rows. Each one
// wakes itself again and again, and its partition then evicts all rows that may leave.
//
// Invariants:
//
//  1. The entities need no client after Start, and outlive kills.
//  2. A drill calls Prove, so it fails if no row has left memory and come back.
//
// The package does not check the state of the drill.
package ballasttest
