// Package feed implements feeds: a short, durable, ordered log for each key. Each feed is a hidden kind, and each
// of its keys an entity.
//
// Invariants:
//
//  1. A position is good if it names a kept entry, or the last trimmed one. After a good position a page has the
//     next entries in order. After any other it has Reset, and begins with the oldest kept entry.
//  2. An id has a random tag, so it never names another entry after a deletion or a restore.
//  3. A read stores nothing, and no reader keeps an entry from being trimmed. An endpoint in any state keeps
//     the entries that it needs beyond Feed.Keep, but not beyond Feed.For, KeepMax or the bytes of a key.
//  4. An endpoint gets each entry after its position, in order and at least once, or counts it as missed, or an operator
//     skips it. It has one attempt at a time. Each try of an entry has the same webhook-id.
//  5. An attempt posts only what a turn of the same process has decided. After a restore, no turn does so before
//     the endpoint is resumed.
//  6. Secrets and whole URLs are only in the row of their endpoint, and values only in that of their entry.
//  7. An endpoint that has all entries has no task, and sets no reminder.
//  8. In a stream, the entries between two beginnings of a part are the writes of one writer, once and in order.
//  9. A writer adds nothing after the next beginning of its part, for as long as the key keeps the row of the part.
//  10. A settled part has the values of the recorded execution or none, and takes no more writes.
//  11. The key of a stream that has neither entries nor endpoints is deleted, or has a reminder for that.
package feed
