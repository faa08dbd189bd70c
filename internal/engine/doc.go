// Package engine is the state machine of one partition. It decides everything that
// Holdfast promises about entities, workflows, activities, locks, events, timers,
// messages between partitions, and remembered answers.
//
// A Partition is a value that is stepped. Step takes a command, decides on the present
// state, and returns records and effects. The records are already applied to the state;
// the caller writes them to the log and carries out the effects. Apply applies a record
// that was read back from the log. The durable state is the fold of the records and
// nothing else. Queues, runs and timers are volatile, and Recover derives them.
//
// To follow an update, read these functions in order. request.call queues an input at the
// entity (request.go, queue.go). startNext removes the input from the queue, and runHandler
// requests a run of its handler (run.go). completeInput writes the outcome into a record
// (outcome.go), and commit applies the record and adds it to the output of Step
// (partition.go).
//
// Invariants:
//
//  1. Replaying the records of a partition with Apply, from nothing or from any
//     published rows, gives the same durable state as stepping.
//  2. (I1) A message between partitions stays in the outbox of its sender until the
//     receiver has consumed it or accepted it into an inbox, which happens once.
//  3. (I2) A message leaves the outbox only after the log contains the record that
//     consumes or accepts it.
//  4. One record consumes an input and contains everything that the input caused, so
//     either all of it happens or nothing.
//  5. At most one update of an instance runs at a time. Its outcome counts once, and only
//     if it comes from the current run. A turn of a workflow takes several inputs
//     together: one record contains them and the steps that follow, as one entry of the
//     journal.
//  6. Messages from one instance to another run in the order in which they were sent,
//     even if the transport reorders or repeats them.
//  7. Time, as handlers see it, never runs backwards.
//  8. The package uses no clock, randomness, goroutine, channel, I/O or map order: the
//     same commands give the same records and effects. It reads its rows through a port.
//  9. The outcome of an activity counts once, and only if it comes from the current
//     attempt. A workflow gets only inputs of its current run.
//  10. Everything that is kept beside entities has a bound: a constant beside it, or a
//     field of Limits. At a bound the partition refuses requests from outside, and
//     nothing else.
//  11. At a locked key only operations of the lock's holder begin, and reads if the lock
//     is shared. A lock ends with the run that holds it. After a run has lost a lock, its
//     operations under that lock are refused.
//  12. An event is applied at all instances that it touches, or at none. Until the event
//     is decided, an instance runs nothing else and shows none of its changes.
//  13. Locks and events visit keys in one order, so they do not deadlock among
//     themselves. A request that would wait for its own caller is refused at once. Other
//     deadlocks between runs are found, and one of the runs gets an error.
//  14. A request to a run is kept until it is done. A run is known from the acknowledgement of
//     its start on, also if that is delayed, and a tail call loses no cancellation, pause
//     or caller.
//  15. An accepted input of any size can be finished. The inputs of a turn, the replies
//     of a record and the records of a tick are bounded by bytes, and the next batch takes
//     the rest. A value that is too large becomes a final error where it is made.
//  16. A run that a restart or a start replaces stays readable for its retention, with who has done
//     that and why; an id keeps at most msg.EarlierRunsMax. Package rewind decides what a restart keeps.
//  17. While the process is short of memory, a request from outside that would hold more of it
//     is refused, and leaves no record. Reads, deletions, repeats of accepted requests,
//     operations that stop or continue a run, and all accepted work go on.
//  18. An input that ends with an error and has no effect has a caller that gets the error, or the
//     record that consumes it has a dead letter (docs/adr/0055), or its target is erased (docs/adr/0097).
//  19. An attempt or run in a queue begins only after the record of its grant. Each ticket is released
//     once, and not while a function may use its permit (docs/adr/0062).
//  20. With rows, no decision depends on what is in memory, and a row that cannot be read is never
//     taken for absent (docs/adr/0071).
//  21. A start of another application has one outcome under its idempotency key, even if its id gets later
//     runs. Its cancellation reaches only a run that it has begun (docs/adr/0231).
//
// Under the build tag "invariants", Step compares everything that the partition keeps
// twice (verify.go). The tests simulate partitions with crashes, and show that they find
// planted bugs.
//
// The package does not run handlers, know positions in a log, or wait for durability: a
// reply names the index of the record that it depends on. It does not send a message again
// while both sides live: a transport may delay, repeat and reorder messages, but not lose
// them.
package engine
