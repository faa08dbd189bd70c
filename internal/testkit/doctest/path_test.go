//go:build integration

package doctest

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// pagePattern matches the path of a page with its anchor, also inside a URL or a relative path.
	pagePattern = regexp.MustCompile(`\bdocs/[\w./-]+\.md(?:#[\w-]+)?`)
	// citationPattern matches the numbers of decisions, which may be a list.
	citationPattern = regexp.MustCompile(`(?:docs/adr/|\bADRs? )\d{4}(?:(?:,| and) 0\d{3})*`)
	numberPattern   = regexp.MustCompile(`\d{4}`)
	decisionRow     = regexp.MustCompile(`(?m)^\| (\d{4}) \|`)
)

// inventedRepositories matches the tests whose paths belong to repositories that they make up.
var inventedRepositories = regexp.MustCompile(
	`^(?:\.ci/runtest/\w+_test\.go|docs/site/test_build\.py|internal/testkit/archtest/planted_test\.go|internal/testkit/doctest/path_test\.go)$`)

// sourceTexts reads the module's code, templates, scripts, units and chart, by their paths from the root.
func sourceTexts(t *testing.T) map[string]string {
	t.Helper()
	tree, texts := os.DirFS(moduleRoot(t)), map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && hasNoSources(name) {
			return fs.SkipDir
		}

		// The test of links covers Markdown.
		if !entry.Type().IsRegular() || path.Ext(name) == ".md" || inventedRepositories.MatchString(name) {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if isBinary := bytes.IndexByte(text, 0) >= 0; !isBinary {
			texts[name] = string(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// hasNoSources reports whether a directory belongs to tools, or has the golden data of releases, which never changes.
func hasNoSources(dir string) bool {
	base := path.Base(dir)
	hidden := strings.HasPrefix(base, ".") && !slices.Contains([]string{".", ".ci", ".github"}, base)
	return hidden || dir == "dist" || base == "node_modules" || strings.HasSuffix(dir, "testdata/releases")
}

// deadPaths returns the paths in a text whose page or anchor is not among the documents.
func deadPaths(text string, documents map[string]string) (dead []string) {
	for _, found := range pagePattern.FindAllString(text, -1) {
		name, anchor, _ := strings.Cut(found, "#")
		page, exists := documents[name]
		if !exists || anchor != "" && !anchors(prose(name, page))[anchor] {
			dead = append(dead, found)
		}
	}
	return dead
}

// citedDecisions returns the numbers of the decisions that a text cites.
func citedDecisions(text string) (numbers []string) {
	for _, citation := range citationPattern.FindAllString(text, -1) {
		numbers = append(numbers, numberPattern.FindAllString(citation, -1)...)
	}
	return numbers
}

// Goal: no message, comment, template, script or unit sends its reader to a page or a heading that has moved.
func TestPagesThatTheCodeNamesExist(t *testing.T) {
	documents, named := markdown(t), 0
	for name, text := range sourceTexts(t) {
		if !strings.Contains(text, "docs/") {
			continue
		}
		named++
		for _, dead := range deadPaths(text, documents) {
			t.Errorf("%s names %s: no such page or heading", name, dead)
		}
	}
	if named == 0 {
		t.Error("no file names a page, want some")
	}
}

// Goal: the table of decisions leads from each number in the code to its reasons.
func TestDecisionsThatTheCodeCitesAreListed(t *testing.T) {
	const table = "docs/adr/README.md"
	documents, listed := markdown(t), map[string]bool{}
	for _, row := range decisionRow.FindAllStringSubmatch(documents[table], -1) {
		listed[row[1]] = true
	}

	cited := 0
	for name, text := range sourceTexts(t) {
		for _, number := range citedDecisions(text) {
			cited++
			if !listed[number] {
				t.Errorf("%s cites the decision %s, which has no row in %s: name its page in docs/design", name, number, table)
			}
		}
	}
	if cited == 0 {
		t.Error("no file cites a decision, want some")
	}
}

func TestADeadPathIsFound(t *testing.T) {
	documents := map[string]string{"docs/a.md": "# A\n\n## The flag `--data`\n\n```sh\n# a comment\n```\n"}
	for text, want := range map[string]string{
		"See docs/a.md.": "",
		`log("see", "docs/a.md#the-flag---data")`:     "",
		"See docs/a.md#gone, and ../docs/b.md.":       "docs/a.md#gone docs/b.md",
		"See docs/a.md#a-comment":                     "docs/a.md#a-comment",
		"Documentation=https://example.com/docs/b.md": "docs/b.md",
	} {
		if got := strings.Join(deadPaths(text, documents), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestEachCitedDecisionIsFound(t *testing.T) {
	got := citedDecisions("// See docs/adr/0174 and 0195, and 1000 more (ADR 0097).")
	if want := []string{"0174", "0195", "0097"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
