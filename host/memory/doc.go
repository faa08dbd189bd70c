// Package memory implements a host in memory, for tests.
//
// A Store takes the place of a data directory. Store.Open returns its host. After
// Host.Close or Store.Crash the data is still in the Store, and a test can open it
// again.
//
// Invariants:
//
//  1. At most one host of a store is open.
//  2. A host refuses everything that the contract of package host refuses.
//  3. A host shares no memory with its caller: it copies all bytes.
//
// The package does not simulate a disk; internal/base/simdisk does.
package memory
