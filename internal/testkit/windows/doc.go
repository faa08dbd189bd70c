// Package windows checks that a developer can work on Windows (docs/design/code-structure.md#windows). The checks create a project, run the
// tutorial's tests and program, a worker, the bank's drill, and the tests of package platform.
//
//	go test -timeout 30m ./internal/testkit/windows      on Windows
//	.ci/run wine                                         on Linux, as root
//
// Invariants:
//
//  1. Windows and Wine run the same checks, and neither skips one.
//  2. The checks compile nothing: they run programs that were built before, on Linux by the cross-compiler.
//  3. Wine has no network but loopback, and writes only below ~/.cache/holdfast/wine.
//
// Wine uses the files, sockets and clock of Linux. A pass there says nothing about NTFS, virus scanners or consoles.
//
// All code of the package is in its tests, and in the script wine.
package windows
