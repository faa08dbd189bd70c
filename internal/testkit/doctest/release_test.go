//go:build integration

package doctest

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

// Goal: a program that follows the documents of the last release still builds. Method: the Go blocks of those
// documents are type-checked against this tree.
func TestGoSnippetsOfTheLastReleaseStillBuild(t *testing.T) {
	tree := os.DirFS(releasetest.CheckOut(t))
	texts := readFiles(t, tree, "README.md", "docs/guide/*.md", "docs/guide/*/*.md", "docs/kar/*.md", "docs/cloudstate/*.md", "docs/replica/*.md")
	var all []block
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		all = append(all, blocks(name, texts[name])...)
	}

	tutorial := grow(t, projectOf(t, tree), texts, all)
	list, err := programs(slices.DeleteFunc(all, func(b block) bool { return inTutorial(b) || needsLibraries(b) }))
	if err != nil {
		t.Fatal(err)
	}
	if len(list) == 0 || len(tutorial) == 0 {
		t.Fatalf("found %d programs and %d stages of the tutorial, want some of both", len(list), len(tutorial))
	}
	t.Logf("release %s has %d programs, and %d stages of the tutorial", releasetest.Version, len(list), len(tutorial))

	for _, err := range typeCheck(t, slices.AppendSeq(list, maps.Values(tutorial))) {
		t.Errorf("in release %s: %v", releasetest.Version, err)
	}
}

// projectOf returns the Go files that "holdfast new" of another tree writes.
func projectOf(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	files := map[string]string{}
	for name, text := range readFiles(t, tree, "internal/cli/scaffold/templates/entity/*.go.txt") {
		files[strings.TrimSuffix(path.Base(name), ".txt")] = text
	}
	return files
}

// readFiles returns the texts of files by their names. Each pattern has to match some.
func readFiles(t *testing.T, tree fs.FS, patterns ...string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, pattern := range patterns {
		names, err := fs.Glob(tree, pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, name := range names {
			text, err := fs.ReadFile(tree, name)
			if err != nil {
				t.Fatal(err)
			}
			texts[name] = string(text)
		}
	}
	return texts
}
