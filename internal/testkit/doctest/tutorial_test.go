//go:build integration

package doctest

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli/scaffold"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// goFileName matches the name of a Go file in prose.
var goFileName = regexp.MustCompile("`(\\w+\\.go)`")

// inTutorial reports whether a block belongs to the tutorial, whose pages build one project.
func inTutorial(b block) bool { return strings.HasPrefix(b.document, "docs/guide/tutorial/") }

// stages returns the project of the tutorial after each of its Go blocks. It begins with the
// files of "holdfast new shop".
func stages(t *testing.T) map[block]snippets {
	t.Helper()
	return grow(t, newProject(t), markdown(t), documents(t))
}

// grow returns the files of a project after each Go block of the tutorial. The texts are those of the blocks' documents.
func grow(t *testing.T, files, texts map[string]string, list []block) map[block]snippets {
	t.Helper()
	made := map[block]snippets{}
	for _, b := range list {
		if !inTutorial(b) || b.language != "go" {
			continue
		}
		above := strings.SplitAfterN(texts[b.document], "\n", b.line)[:b.line-1]
		names := goFileName.FindAllStringSubmatch(strings.Join(above, ""), -1)
		if len(names) == 0 {
			t.Fatalf("%s:%d: no file is named above the block", b.document, b.line)
		}
		name := names[len(names)-1][1]
		text, err := edit(files[name], b)
		if err != nil {
			t.Fatalf("%s:%d: edit %s: %v", b.document, b.line, name, err)
		}
		files[name] = text
		made[b] = snippets{b.document, fmt.Sprintf("tutorial_%d", len(made)), maps.Clone(files)}
	}
	return made
}

// newProject returns the Go files that "holdfast new shop" writes.
func newProject(t *testing.T) map[string]string {
	t.Helper()
	project := scaffold.Project{Dir: filepath.Join(t.TempDir(), "shop"), Checkout: moduleRoot(t)}
	if _, err := project.Write(); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, name := range []string{"main.go", "main_test.go"} {
		text, err := os.ReadFile(filepath.Join(project.Dir, name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	return files
}

// edit returns a file after a block: the block is the whole file, or replaces one of its functions.
func edit(old string, b block) (string, error) {
	text := fmt.Sprintf("//line %s:%d\n%s", b.document, b.line, b.text)
	if packageClause(b.text) != "" {
		return text, nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), "", old, 0)
	if err != nil {
		return "", err
	}
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && strings.Contains(b.text, "func "+f.Name.Name+"(") {
			return old[:f.Pos()-file.FileStart] + text + old[f.End()-file.FileStart:], nil
		}
	}
	return "", errors.New("the block is no file, and replaces no function")
}

// TestSessionsOfTheTutorialRun runs each console block against the project as it is at that
// place. All blocks share one data directory, and the server is killed between them.
func TestSessionsOfTheTutorialRun(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	t.Parallel()
	all := slices.DeleteFunc(documents(t), func(b block) bool { return !inTutorial(b) })
	made, data := stages(t), t.TempDir()
	var stage snippets
	program, ran := "", 0
	for _, b := range all {
		switch b.language {
		case "go":
			stage, program = made[b], ""
		case "console":
			if program == "" {
				program = buildSnippets(t, stage)
			}
			runSession(t, program, data, b)
			ran++
		}
	}
	if ran == 0 {
		t.Error("ran no session, want some")
	}
}
