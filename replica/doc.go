// Package replica is for writing replicated mechanisms as plain Go. A component is a struct with
// a constructor, which opens links, timers and stores with a Context. The same component runs in
// a simulator (package sim) and over TCP (package live). See docs/replica/README.md.
//
// Invariants:
//
//  1. An input runs to its end before any of its effects happens.
//  2. A message or a delivery leaves when all earlier writes of its node are durable. Only
//     Link.SendNow does not wait. The writes of one step are durable together or not at all.
//  3. A message to the node itself is not lost. The node handles it before any other input,
//     unless it waits for the disk.
//  4. The same stores, inputs and choices give the same effects. For this a component keeps its
//     state in fields, and uses no goroutine, clock, randomness, I/O or order of a map.
//  5. A failed check or a panic stops the node, and names the path of the component.
//
// The package does no I/O. A runtime calls System.Boot and Node.Step, and performs the Effects.
package replica
