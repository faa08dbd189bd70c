// Package shortage finds the limit for the memory of the process, and announces when the process
// is near it (docs/design/memory-pressure.md#a-shortage-refuses-new-work).
//
// Invariants:
//
//  1. The limit is the configured one, or else the lowest of the control groups, the resource
//     limits, GOMEMLIMIT and the memory of the machine. A change counts within 10 seconds.
//  2. A shortage begins when 60% of the limit is in use, and ends below 55%, or after 15 seconds below 60%. Garbage is not in use.
//  3. While a Watch runs, the garbage collector keeps the process within 80% of the limit, as
//     far as the memory in use allows.
//  4. A shortage ends without any request, because the Watch collects garbage during it.
//  5. Each listener knows of a shortage when Listen returns, and of each change after that.
//  6. Confine only lowers the limit of the collector. It changes neither the limit of the process nor a shortage.
//  7. Measure reports a shortage only after a collection that began after the call.
//  8. Less than a sixteenth of the limit, by the cost of the noted values, enters between two looks.
//  9. A body is refused only if it is large, the copies of other large ones exceed a sixteenth of the limit, and all
//     together would begin a shortage by a recent collection. Its declared length never counts, and no body waits for room.
//
// The package refuses only bodies: package engine refuses work. It does not count memory that other processes of
// the control group use, and that of C code only under a resource limit.
package shortage
