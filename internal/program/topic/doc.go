// Package topic implements topics, which are durable streams of events, as entities of a hidden kind
// (docs/adr/0031). The HTTP interface, KAR and Cloudstate share them.
//
// Invariants:
//
//  1. A topic numbers its events, and each subscription gets them in that order.
//  2. An entity gets each event once. A URL gets it until it has accepted it.
//  3. A topic keeps each event that a subscription still needs. If those are too many, it refuses
//     new ones.
//  4. A subscription that is behind waits for exactly one Ack, or for the end of an invocation. Other subscriptions do not wait for it.
//  5. Events go only to URLs that the operator allows. No answer or dead letter has the secrets that sign them.
//  6. An event is refused, or each receiver gets its attributes and its data with the meaning that the
//     HTTP binding and the JSON format of CloudEvents give them. Rules for new events do not apply to
//     stored ones.
//  7. An event that a handler does not apply becomes a dead letter.
//  8. A sink has one write at a time, and moves only when its broker has acknowledged it, or by a seek or a skip.
//     With transactions, the broker gets each event once in an incarnation.
//  9. A sink writes only what a turn of the same process has decided. After a restore, no turn does
//     so before an operator has resumed it.
//  10. An outlet has a sink for each event that it has relayed. A topic takes the events of an export only while
//     it has that export's sinks.
//  11. The record that skips an event sends its dead letter. A redelivery ends with the receiver's acknowledgement, or with a new letter.
//  12. An erased event leaves a gap in the numbers. No later turn delivers it, and the other events keep 1, 2 and 8.
//  13. The largest age yields to 3. A topic that keeps an expired event says for which subscription.
//
// A topic is one entity, so it does not grow with the number of partitions.
package topic
