// Package books counts, from outside a server, the fates of the items that its triggers accept
// (docs/design/sources-and-sinks.md#an-accepted-item-has-one-fate). It has only tests, which need the tag integration.
//
// Invariants:
//
//  1. Each item took effect once, was a repeat, waits, or is a dead letter. The sums are exact.
//  2. An item that waits for a person is in the overview and in a metric, and continues without one after the repair.
package books
