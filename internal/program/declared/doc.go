// Package declared makes the rows of views that an operator declares over JSON: the state of KAR's actors and of
// Cloudstate's value entities (docs/design/cloudstate.md#declared-views).
//
// Invariants:
//
//  1. The rows of an entity depend only on its key, its state and the declaration, which has the descriptors that it needs.
//  2. The version of an index is the hash of its declaration. So the repeat of a command rebuilds nothing.
//  3. The work for an entity is bounded. An entity that needs more, or has a value of a wrong type, is a listed failure.
//
// The front ends read the states.
package declared
