// Package doctest tests the documents against the code. It builds every Go snippet of
// README and docs/guide, checks that every shell command uses existing names, and runs
// the sessions and the recipes.
//
// Invariants:
//
//  1. A snippet is built as it is printed. The tests add only a package clause, imports
//     of well-known packages, and a function around statements.
//  2. A mistake is reported at its line of the document.
//  3. No Go snippet can be excluded.
//
// In a document, a snippet with a package clause starts a program. Snippets without one
// that follow it are more files of the same program. A console block has commands after
// "$ " and their output below them; the tests run them. An sh block has only commands,
// whose names and flags are checked. In an output, "…" stands for any text. Commands of
// other tools, and those with pipes, go into a bash block, which is not checked.
//
// The tutorial grows the project of "holdfast new". Each of its Go blocks is a whole file or
// replaces one function, and belongs to the Go file that the text above it has named last.
//
// The full run also runs the tests that a page prints, and the page's companion: a file such as
// testdata/guide/manual/failures_test.go for docs/guide/manual/failures.md. A companion joins the page's
// first program with its package name, or the tutorial's project at the end of that page. It may
// import public packages, and testdata/check as "snippets/check". Write one for each recipe with
// money, goods or a migration, and check a sum after a refusal, a cancellation or a restart.
//
// The page on SDKs imports a module that Holdfast does not require. Its Go blocks together
// equal a file of the module internal/testkit/libraries, which builds and runs them. It also
// has the block with testify of the page on Temporal.
//
// The Go snippets that the last release has shown its users must still pass the type check. They come from the
// history of the repository.
//
// Each link between documents must lead somewhere, and so must each path of a page and each number of a decision
// that the code names. Only the pages on upgrades and formats may name a release.
//
// All code of the package is in its tests.
package doctest
