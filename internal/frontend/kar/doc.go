// Package kar implements actors, services and promises of KAR as entities of
// hidden kinds.
//
// One flow at a time holds an actor. Invocations of other flows wait in its queue, in
// the order of arrival. Each invocation that has entered its actor is a task of the
// entity, which a process of the application attempts. The completion has the changes of the
// state, the messages to send and the result, which become durable in one record.
//
// Invariants:
//
//  1. The active invocations of an actor belong to one flow.
//  2. A caller gets one result: from the completion of its invocation, from that of the
//     last tail call, or because the invocation waited too long in a queue. An
//     invocation without a caller has no timeout; the log reports its failure.
//  3. A message of an invocation is sent once, however many attempts the invocation
//     takes: the entity stores the calls of each request.
//  4. A completion always ends its invocation. If its effects exceed a record, the result is status 413.
//  5. A turn depends on its input only: it uses no clock, randomness or map order.
//
// Package sidecar serves KAR's REST interface and parses bodies. Package
// internal/frontend/remote/pool chooses the process that attempts an invocation.
package kar
