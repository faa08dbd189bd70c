// Package views searches, describes and changes the views of a deployment, for clients and operators.
//
// Invariants:
//
//  1. Everything is a request to the node, which asks all its partitions at once. So it works alike on a node, a
//     cluster, replicas and in the simulator, and shows only durable state.
//  2. An answer covers all partitions, or is an error. Unless it is stale, all have one version of the view.
//  3. A search returns rows of its group only, with any cursor and any bounds.
//  4. A bound has the type of order of the version that has answered.
//
// The package does not check access, and starts no goroutine.
package views
