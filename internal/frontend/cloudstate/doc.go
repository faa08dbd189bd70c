// Package cloudstate stores the entities of user functions that are written for Cloudstate, as
// entities of hidden kinds (docs/adr/0030).
//
// A proxy gives a command to its user function, and sends the outcome to the entity as a Commit.
// A direct command comes from a client of that proxy, and is not stored. A queued command, such as
// a side effect, waits at the entity, and a task brings it to a proxy. An action is an entity
// without state that exists for one command.
//
// Invariants:
//
//  1. An entity accepts a commit only if the user function has seen its present state. A CRDT
//     entity accepts it on any state (docs/adr/0031).
//  2. The changes of a commit and its steps are in one record.
//  3. A queued command is committed once, however many proxies attempt it. Queued commands are
//     committed in the order of their arrival.
//  4. Each step is taken once, and after the synchronous effects and forwards before it have ended.
//  5. A turn depends on its input only, and its cost does not depend on the number of events.
//  6. A consumer gets the events of an entity or topic in order, each as one queued command.
//  7. An export publishes each event of an entity once and in order, and waits while its topic or source is full.
//
// The package parses payloads only for views and sources. It knows neither gRPC nor the services of a user
// function: package proxy does.
package cloudstate
