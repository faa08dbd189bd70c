// Package pools runs attempts of activities on workers: processes with the same application, which
// connect to each node (docs/design/workers.md#leases-and-reports).
//
// Both sides are stepped. A Table has the workers and the attempts of a node, and a Worker has the
// attempts of one process. Package live runs them with connections, and the simulated worlds with events.
//
//	worker ── Report, Progress of each attempt, Room ──▶ each new owner of a log group
//	worker ◀── Task ── owner
//	worker ── Progress: heartbeats, the outcome, the return of the function ──▶ owner
//	worker ◀── Cancel, Taken ── owner
//
// Invariants:
//
//  1. A worker ends the context of an attempt a lease after the last frame of its owner. It exits if
//     the function has not returned after 1.25 leases.
//  2. An owner gives up an attempt no sooner than 1.5 leases after the connection to its worker broke.
//     It waits as long after its own start for the report of an inherited attempt. A worker that has
//     announced its exit is given up 2 seconds after the break.
//  3. A worker keeps an attempt until Taken, which follows its return and its durable outcome. So an
//     attempt that a report lacks has not begun there.
//  4. An owner passes on at most one outcome of an attempt, and reports the end of its permit once.
//  5. A worker runs at most as many functions as it has slots, and at most one suspect. It returns other
//     tasks, which is no failure. When log groups compete for the slots, they take turns.
//  6. The end of a worker that drains fails no attempt, and counts towards no quarantine.
//  7. A free slot goes to the highest priority of a queue, and within it the keys take turns. Queues take
//     turns with each other, and with the attempts that have none.
//  8. An attempt with a key goes only to the worker of that key, and holds up no attempt for another worker.
//  9. Each frame with a task that runs at most once follows a consent of its own. The owner returns a consent
//     only if the worker has not got the task, or has not begun it.
//  10. An attempt with a place goes only to a worker of that place, and holds up no attempt of another one.
//
// The package stores nothing: the log has the tasks, and the workers know what runs.
package pools
