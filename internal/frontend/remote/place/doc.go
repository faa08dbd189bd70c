// Package place decides which process makes an attempt of an invocation, and when.
//
// A Table is stepped. Its owner calls Tick with the time, then methods for the events that have
// happened, and then performs Effects. Package pool does that with connections and goroutines,
// and the tests of this package in simulated worlds.
//
// An actor is placed at a process that offers its type, chosen at random. It stays there
// until the process deactivates it, ends, or has far more actors than another one. The
// placement is not durable: the processes report what they run to a restarted server, and
// to each new owner of a log group in a cluster.
//
// Invariants:
//
//  1. A table accepts the result of at most one attempt of an invocation. It assigns another
//     attempt only when the calls of the one before have ended.
//  2. A process may resume its session within a lease after its connection broke, but not
//     after a Goodbye.
//  3. An actor moves to another process only after the first has deactivated it, has ended
//     or has lost its lease.
//  4. A node of a cluster places no actor of a log group before each process has reported on the
//     group, or has been out of reach for a lease. A single server waits for that only with
//     attempts that it has inherited.
//  5. An attempt is blamed only for the end of a process to which it was sent, and which was not dismissed.
//  6. A suspect stays one until its next attempt has reached a gate, and an idle process starts
//     nothing before the suspects have arrived or are overdue.
//  7. An attempt that waits has a reason, its Wait. Beside healthy, idle processes that offer its
//     type it waits for seconds, unless it is in quarantine: for a lease, for a gate, which stays
//     open for up to 10 s, and in a cluster for the turns of other suspects.
//  8. A table starts no first attempt of a service in a process whose slots for that service are full.
//
// The package does not bound the time for which an attempt runs, or an actor is deactivated. A node
// of a cluster sees only its own attempts, and may blame one for the culprit of another node.
// Any table may blame an attempt that it has sent to a process whose death it had not noticed yet. Beside
// two culprits that die silently, that can bring an innocent invocation into quarantine (world 19127).
package place
