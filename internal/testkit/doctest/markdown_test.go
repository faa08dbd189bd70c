//go:build integration

package doctest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// block is a fenced block of a document.
type block struct {
	document string // slash-separated, from the root of the module
	line     int    // of the first line inside the fence, from 1
	language string
	text     string
}

// blocks returns the fenced blocks of a text.
func blocks(document, text string) (list []block) {
	var open *block
	number := 0
	for line := range strings.Lines(text) {
		number++
		language, fence := strings.CutPrefix(strings.TrimRight(line, "\r\n"), "```")
		switch {
		case fence && open == nil:
			open = &block{document: document, line: number + 1, language: language}
		case fence:
			list, open = append(list, *open), nil
		case open != nil:
			open.text += line
		}
	}
	if open != nil {
		list = append(list, *open)
	}
	return list
}

// TestBlocksAreFoundWithTheirLines tests the parser of documents.
func TestBlocksAreFoundWithTheirLines(t *testing.T) {
	got := blocks("x.md", "# T\n\n```go\na\nb\n```\n`go`\n```sh\nc\n```\n```\nopen\n")
	want := []block{
		{"x.md", 4, "go", "a\nb\n"},
		{"x.md", 9, "sh", "c\n"},
		{"x.md", 12, "", "open\n"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// moduleRoot returns the directory of go.mod.
func moduleRoot(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// documents returns the blocks of README and the guide, by document.
func documents(t *testing.T) []block {
	t.Helper()
	root := moduleRoot(t)
	names := []string{"README.md", "CONTRIBUTING.md", "AGENTS.md", "docs/testing.md", "docs/design/replica-package.md"}
	for _, pattern := range []string{"docs/guide/*.md", "docs/guide/*/*.md", "docs/kar/*.md", "docs/services/*.md", "docs/cloudstate/*.md", "docs/replica/*.md"} {
		pages, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		names = append(names, pages...)
	}
	var list []block
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, blocks(name, string(text))...)
	}
	return append(list, packageProgram(t))
}

// packageProgram returns the program with which the documentation of package holdfast opens.
func packageProgram(t *testing.T) block {
	t.Helper()
	text := contents(t, "doc.go")
	found := regexp.MustCompile(`//\tpackage main\n(?://(?:\t.*)?\n)+`).FindStringIndex(text)
	if found == nil {
		t.Fatal("doc.go has no program")
	}

	code := regexp.MustCompile(`(?m)^//\t?`).ReplaceAllString(text[found[0]:found[1]], "")
	return block{document: "doc.go", line: 1 + strings.Count(text[:found[0]], "\n"), language: "go", text: code}
}

// TestEveryBlockNamesAKnownLanguage makes sure that no block escapes the other tests by a
// missing or misspelt language. They check go, sh and console.
func TestEveryBlockNamesAKnownLanguage(t *testing.T) {
	known := []string{
		"go", "sh", "console",
		"bash", "dockerfile", "html", "ini", "java", "js", "json", "mermaid", "nginx", "protobuf", "python", "sql", "text", "ts", "yaml",
	}
	for _, b := range documents(t) {
		if !slices.Contains(known, b.language) {
			t.Errorf("%s:%d: block of language %q, want one of %v", b.document, b.line, b.language, known)
		}
	}
}
