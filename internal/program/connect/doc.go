// Package connect implements sources, which take the records of a broker, a webhook or an event log, and lets operators manage them
// and sinks (docs/design/sources-and-sinks.md#sources). A source is one entity of a hidden kind, and reads in an activity.
//
// Invariants:
//
//  1. One record of the log moves the position of a source and sends the messages of the batch. Only
//     the batch of the latest read counts, and only if it begins at the stored position.
//  2. A record that was read is open, waits, is a dead letter, or has taken effect once. Only an operator
//     drops one, by a seek, a discard, a forced deletion or the rule to skip tombstones.
//  3. The records of a partition reach each key in order, except for dead letters.
//  4. A source does not read while it has too many open records or dead letters, or while records wait.
//     It never drops a letter to make room.
//  5. A source whose position is lost reads nothing until a seek. A record that is too large holds only its partition.
//  6. The id of a webhook's delivery is stored in the record that takes it, and is kept for a week.
//  7. An idle source writes nothing.
//  8. The record that takes the events of an entity tells that entity how many. So each event is taken once in an export.
//  9. A source that a start creates beside its former name takes no record before an operator resumes it.
//  10. A record for a handler of a service is open until its invocation has ended.
//  11. A deletion without force keeps the position and the ids. Only a source with the same origin and target gets them.
//
// A source is one entity, so it does not grow with the number of partitions.
package connect
