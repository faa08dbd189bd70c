// Package fair orders attempts that wait for room, so that the order of their queues still holds there
// (docs/design/workers.md#the-line-for-slots).
//
// Invariants:
//
//  1. Among attempts with permits, the highest priority is first. Within a priority the keys take turns, and
//     within a key the oldest attempt is first.
//  2. Attempts without permits are in the order of their arrival. They take constant time, and allocate nothing.
//  3. While both sorts wait, they alternate.
//  4. An attempt that leaves without being taken costs its key no turn.
//
// The package has no limits: the queue has granted each permit already.
package fair
