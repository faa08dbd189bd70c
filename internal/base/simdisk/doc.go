// Package simdisk simulates a disk whose faults a seed determines.
//
// A Disk has durable pages with a page cache in front of them, and the same for the
// names in directories. It shows all behaviour that disks and kernels allow, and that a
// test machine hardly ever shows. A power cut keeps any subset of the unsynced pages.
// Names are durable only when their directory is synced. After a failed sync, the cache
// has pages that no later sync writes. A crash of the process loses no page, but a later
// power cut may.
//
// Invariants:
//
//  1. Synced data survives everything but Damage and Blank.
//  2. The same calls with the same seed and choices have the same results.
//  3. The package reads no clock and starts no goroutine.
//
// The package imports nothing of Holdfast. It does not simulate permissions,
// links, or tearing within a page.
package simdisk
