// Package share holds what the goroutines of a live node share: mailboxes, desks
// that process their items, and the signal that wakes a goroutine.
//
// Invariants:
//
//  1. An item of a Mailbox is taken once, in the order of Put.
//  2. A Signal that was set since the last wait ended ends the next wait.
//  3. One goroutine at a time runs a turn of a Desk. If a turn leaves items, or
//     work that is due, the desk's own goroutine wakes up for it.
//
// The package starts no goroutines and knows neither loops nor the log. A
// simulator does without it: it runs passive values in one goroutine.
package share
