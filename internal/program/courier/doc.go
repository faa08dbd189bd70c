// Package courier carries the requests of an application to the kinds that another one serves. It has no storage of
// its own: all is in entities and runs of the calling application. See docs/design/calls-between-applications.md#the-calling-side.
//
//	handler or workflow ──call, message───────────────────────▶ outbox ──▶ the other application
//	workflow ──start──▶ child ──start, cancellation, signals──▶ outbox ──▶ the other application
//	                      ▲                                       │ the start was accepted
//	                      └───────────the end of the run─────── poller ──▶ the other application
//
// An outbox is an entity that queues requests, and delivers one at a time. A child is a hidden local run with the id and the input
// of the other application's run, so the engine's rules for parents apply to it. A poller is an entity that awaits many runs with
// one request. Other packages call them remote outbox, remote child and remote poller.
//
// Invariants:
//
//  1. A request has its bytes and its idempotency key when it enters its outbox. Each attempt sends the same.
//  2. A request leaves its outbox only with an answer of the other application, or by an operator's command. The answer
//     goes to the step that waits, and an error without such a step becomes a dead letter. Without an answer, the
//     outcome of a change is unknown.
//  3. The requests of one sender to one key share an outbox. Those for a workflow also share the inbox of its child.
//  4. A child gets the outcome of its own start, which is named by its key, and can cancel only a run that this start owns.
//  5. An outbox or poller exists only while it has entries, and then has exactly one activity.
//  6. No record of an outbox or poller exceeds the limit of the engine, even with the largest answer of the other application.
//  7. A journal has a request as the code has made it. Only the step that starts a child names the hidden kind of that child.
//  8. Starts of different ids do not wait for each other. Each carries its place among those of its sender, for a debounce.
//  9. A request that may be a repeat which the other application cannot recognise is in doubt, and is not sent again.
//  10. Only the first attempt of a request takes a slot of its node. The engine gives the others a queue
//     (docs/design/calls-between-applications.md#slots-and-retries).
//
// The names, the JSON of the stored types, and the steps of a child are stored formats.
package courier
