//go:build integration

package ordinary

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

const (
	lastRelease       = "0.8.0"
	lastReleaseCommit = "c5a5d308"

	root = "../../../.."
	home = "internal/testkit/crashtest/ordinary"
)

// build is the shop with one version of Holdfast. The customers always use the client of this tree.
type build struct {
	name, program string
}

func buildShop(t *testing.T, name, tree string) build {
	b := build{name: name, program: filepath.Join(t.TempDir(), "shop")}
	runIn(t, tree, "go", "build", "-trimpath", "-buildvcs=false", "-o", b.program, "./"+home+"/shop/program")
	return b
}

// checkOutLastRelease returns the tree of the last release, with today's shop in it.
func checkOutLastRelease(t *testing.T) (tree string) {
	tree = t.TempDir()
	runIn(t, root, "git", "archive", "--output", filepath.Join(tree, "tree.tar"), lastReleaseCommit)
	runIn(t, tree, "tar", "-xf", "tree.tar", "--exclude", home)
	if err := os.CopyFS(filepath.Join(tree, home), os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	return tree
}

func runIn(t *testing.T, dir, program string, arguments ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Dir = dir
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", command, err, output)
	}
}
