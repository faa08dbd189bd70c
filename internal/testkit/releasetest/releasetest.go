// Package releasetest gives tests the code of the last release, from the history of the repository.
//
// Invariants:
//
//  1. No other package names the commit of that release. After a release, change the two constants here.
//  2. A clone that lacks the commit fails the test. A skip would hide that no upgrade is tested.
//
// Only tests import the package.
package releasetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const (
	// Version is the number of the last release.
	Version = "0.10.0"

	commit = "1eb5b079"
)

// CheckOut returns a temporary directory with the files of the last release, without its large golden data.
func CheckOut(tb testing.TB) (tree string) {
	tb.Helper()
	if err := exec.CommandContext(tb.Context(), "git", "cat-file", "-e", commit).Run(); err != nil {
		tb.Fatalf("find the commit %s of release %s: %v: fetch the whole history", commit, Version, err)
	}

	tree = tb.TempDir()
	archive := filepath.Join(tb.TempDir(), "tree.tar")
	root := run(tb, ".", "git", "rev-parse", "--show-toplevel")
	run(tb, root, "git", "archive", "--output", archive, commit, "--", ":!server/testdata/releases")
	run(tb, tree, "tar", "-xf", archive)
	return tree
}

// Go runs the go command within the last release, in a copy of the test's directory. Today's files of that directory
// thus get the packages of the release.
func Go(tb testing.TB, arguments ...string) {
	tb.Helper()
	dir := filepath.Join(CheckOut(tb), run(tb, ".", "git", "rev-parse", "--show-prefix"))
	if err := os.RemoveAll(dir); err != nil {
		tb.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(".")); err != nil {
		tb.Fatal(err)
	}

	run(tb, dir, "go", arguments...)
}

// Build compiles a main package below the test's directory within the last release, and returns the program.
func Build(tb testing.TB, dir string) (program string) {
	tb.Helper()
	program = filepath.Join(tb.TempDir(), filepath.Base(dir))

	// With -trimpath, the build cache also serves a tree in another temporary directory.
	Go(tb, "build", "-trimpath", "-buildvcs=false", "-o", program, dir)
	return program
}

// run returns the output of a command that has to succeed.
func run(tb testing.TB, dir, program string, arguments ...string) string {
	tb.Helper()
	var complaints strings.Builder
	command := exec.CommandContext(tb.Context(), program, arguments...)
	command.Dir = dir
	command.Stderr = &complaints

	output, err := command.Output()
	if err != nil {
		tb.Fatalf("%v: %v\n%s%s", command, err, output, &complaints)
	}
	return strings.TrimSpace(string(output))
}
