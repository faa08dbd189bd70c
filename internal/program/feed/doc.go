// Package feed implements feeds: a short, durable, ordered log for each key. Each feed is a hidden kind, and each
// of its keys an entity.
//
// Invariants:
//
//  1. A position is good if it names a kept entry, or the last trimmed one. After a good position a page has the
//     next entries in order. After any other it has Reset, and begins with the oldest kept entry.
//  2. An id has a random tag, so it never names another entry after a deletion or a restore.
//  3. A read stores nothing, and no reader keeps an entry from being trimmed.
package feed
