// Package rolling has the drill of a rolling upgrade. A cluster on PostgreSQL, three replicas, a single server and their
// workers go from the last release to this tree, under keyed calls and kills. It has only tests, which compile that release:
//
//	go test -tags integration ./internal/testkit/crashtest/rolling -v -timeout 30m -run LastRelease
//
// Invariants:
//
//  1. Each effect is an entry in a book, and each book is compared in full.
//  2. Only the last release writes the data with which a drill begins.
//  3. At the end of a test, none of its processes is left.
package rolling
