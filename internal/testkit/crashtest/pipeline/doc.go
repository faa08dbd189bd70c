// Package pipeline consists of a drill. Records go from a real Kafka through the entities of a cluster
// back to Kafka, while nodes and the broker are killed. It is a package of its own, so that other drills
// do not link Kafka's client.
//
// Invariants:
//
//  1. The producer and the consumer are plain clients: they share no code with sources and sinks.
//  2. At the end of the test, none of its processes is left.
package pipeline
