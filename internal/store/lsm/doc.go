// Package lsm stores the rows of a log group in Pebble, without Pebble's log, on the files of a host.
// See docs/design/rows.md; docs/guide/reference/row-format.md has the bytes.
//
// Invariants:
//
//  1. A manifest has exactly the writes before its Publish, and names only synced files.
//  2. A file is removed only after Pebble has dropped it, and while no manifest that may be current names it.
//  3. Each slice is checked before Pebble sees it. Damage is host.ErrCorrupt, and names the file.
//  4. No call reaches Pebble after Close, and no caller's code runs while Pebble is in use.
//  5. A store with epoch 0 creates and removes no file.
//
// The package does not interpret keys or values.
package lsm
