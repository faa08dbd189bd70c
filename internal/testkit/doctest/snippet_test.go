//go:build integration

package doctest

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const modulePath = "github.com/holdfast-io/holdfast"

// wellKnown has the packages that a snippet may use without an import.
var wellKnown = map[string]string{
	"holdfast": modulePath, "client": modulePath + "/client", "server": modulePath + "/server",
	"holdfasttest": modulePath + "/holdfasttest",
	"replica":      modulePath + "/replica", "lab": modulePath + "/replica/lab", "sim": modulePath + "/replica/sim",
	"context": "context", "errors": "errors", "fmt": "fmt", "json": "encoding/json", "log": "log", "os": "os",
	"http": "net/http", "slog": "log/slog", "strings": "strings", "testing": "testing", "time": "time",
}

// snippets is a program made of the Go blocks of a document.
type snippets struct {
	document string
	dir      string            // its package in the module of the snippets, and an identifier
	files    map[string]string // name → text
}

// programs returns the programs of Go blocks, with complete files.
func programs(list []block) ([]snippets, error) {
	var made []snippets
	clause, document := "", ""
	for _, b := range list {
		if b.language != "go" {
			continue
		}
		if b.document != document {
			document, clause = b.document, ""
		}
		own := packageClause(b.text)
		if own != "" || clause == "" {
			clause = own
			if clause == "" {
				clause = "snippet"
			}
			base := strings.NewReplacer("/", "_", "-", "_", ".", "_").Replace(strings.TrimSuffix(b.document, ".md"))
			made = append(made, snippets{b.document, fmt.Sprintf("%s_%d", base, b.line), map[string]string{}})
		}
		text, err := complete(b, clause)
		if err != nil {
			return nil, err
		}
		name := fmt.Sprintf("line%d.go", b.line)
		if strings.Contains(b.text, "*testing.T") {
			name = fmt.Sprintf("line%d_test.go", b.line)
		}
		made[len(made)-1].files[name] = text
	}
	return made, nil
}

// packageClause returns the name in the package clause of a snippet, or "".
func packageClause(text string) string {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.PackageClauseOnly)
	if err != nil {
		return ""
	}
	return file.Name.Name
}

// complete returns the Go file of a block, which is a whole file, declarations, or
// statements. Statements may use ctx and the client c, and return an error.
func complete(b block, clause string) (string, error) {
	origin := fmt.Sprintf("\n//line %s:%d\n", b.document, b.line)
	if packageClause(b.text) != "" {
		return strings.TrimPrefix(origin, "\n") + b.text, nil
	}
	text := origin + b.text
	file, err := parseBody(clause, text)
	if err != nil {
		text = "\nfunc _(ctx context.Context, c *holdfast.ClientContext) error {\n{" + origin + b.text + "}\nreturn nil\n}\n"
		if _, inner := parseBody(clause, text); inner != nil {
			return "", fmt.Errorf("%s:%d: neither declarations (%w) nor statements (%w)", b.document, b.line, err, inner)
		}
		file, _ = parseBody(clause, text)
	}
	return "package " + clause + "\n" + importsOf(file) + text, nil
}

func parseBody(clause, text string) (*ast.File, error) {
	return parser.ParseFile(token.NewFileSet(), "", "package "+clause+"\n"+text, 0)
}

// importsOf returns the imports of the well-known packages that a file uses.
func importsOf(file *ast.File) (text string) {
	var used []string
	for _, id := range file.Unresolved {
		if imported, ok := wellKnown[id.Name]; ok && !slices.Contains(used, imported) {
			used = append(used, imported)
		}
	}
	slices.Sort(used)
	for _, imported := range used {
		text += fmt.Sprintf("import %q\n", imported)
	}
	return text
}

// newModule writes programs into a new module in a workspace with this one. If it required this one,
// -trimpath would compile all packages again.
func newModule(t *testing.T, list []snippets) (dir string) {
	t.Helper()
	root, dir := moduleRoot(t), t.TempDir()
	gomod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	version := regexp.MustCompile(`(?m)^go .*`).Find(gomod)
	write(t, filepath.Join(dir, "go.mod"), fmt.Sprintf("module snippets\n%s\n", version))
	write(t, filepath.Join(dir, "go.work"), fmt.Sprintf("%s\nuse .\nuse %q\n", version, root))
	for _, program := range list {
		for name, text := range program.files {
			write(t, filepath.Join(dir, program.dir, name), text)
		}
	}
	return dir
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// vet builds and vets programs in one run of the go command.
func vet(t *testing.T, list []snippets) (output string, err error) {
	t.Helper()
	fulltest.Slow(t, "runs go vet")
	command := exec.Command("go", "vet", "./...")
	command.Dir = newModule(t, list)
	out, err := command.CombinedOutput()
	return string(out), err
}

// typeCheck returns the errors of types in programs. It is much quicker than vet.
func typeCheck(t *testing.T, list []snippets) (errs []error) {
	t.Helper()
	fset, files, imported := token.NewFileSet(), make([][]*ast.File, len(list)), map[string]bool{}
	for n, program := range list {
		for name, text := range program.files {
			file, err := parser.ParseFile(fset, name, text, 0)
			if err != nil {
				return []error{err}
			}
			for _, spec := range file.Imports {
				imported[strings.Trim(spec.Path.Value, `"`)] = true
			}
			files[n] = append(files[n], file)
		}
	}
	exports := exportData(t, slices.Collect(maps.Keys(imported)))
	config := types.Config{
		Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }),
		Error:    func(err error) { errs = append(errs, err) },
	}
	for n, program := range list {
		_, _ = config.Check(program.dir, fset, files[n], nil) // Error has seen its errors
	}
	return errs
}

// exportData returns the files in which the compiler has described packages. A missing package has none.
func exportData(t *testing.T, paths []string) map[string]string {
	t.Helper()
	out, err := exec.Command("go", append([]string{"list", "-e", "-export", "-f", "{{.ImportPath}}={{.Export}}"}, paths...)...).Output()
	if err != nil {
		t.Fatalf("go list %v: %v", paths, err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		exports[path] = file
	}
	return exports
}

// TestGoSnippetsOfTheDocumentsBuild type-checks and vets every Go block.
func TestGoSnippetsOfTheDocumentsBuild(t *testing.T) {
	list, err := programs(slices.DeleteFunc(documents(t), func(b block) bool { return inTutorial(b) || needsLibraries(b) }))
	if err != nil {
		t.Fatal(err)
	}
	if len(list) == 0 {
		t.Fatal("found no Go snippet, want some")
	}
	list = slices.AppendSeq(list, maps.Values(stages(t)))
	t.Run("types", func(t *testing.T) {
		for _, err := range typeCheck(t, list) {
			t.Error(err)
		}
	})
	t.Run("vet", func(t *testing.T) {
		if out, err := vet(t, list); err != nil {
			t.Errorf("go vet of the snippets: %v\n%s", err, out)
		}
	})
}

// TestAMistakeInASnippetIsFound builds wrong snippets, and checks that the error has the line
// of the document.
func TestAMistakeInASnippetIsFound(t *testing.T) {
	for name, planted := range map[string]struct{ text, want string }{
		"a whole file":     {"# T\n\n```go\npackage x\n\nvar a int = \"\"\n```\n", "planted.md:6"},
		"a declaration":    {"```go\nfunc f() error { return errors.News(\"\") }\n```\n", "planted.md:2"},
		"a statement":      {"```go\nfmt.Println(\"\")\nreturn 5\n```\n", "planted.md:3"},
		"a follower":       {"```go\npackage x\n```\n\n```go\nvar b = missing\n```\n", "planted.md:6"},
		"a printf mistake": {"```go\nfunc f() { fmt.Printf(\"%d\", \"\") }\n```\n", "planted.md:2"},
	} {
		t.Run(name, func(t *testing.T) {
			list, err := programs(blocks("planted.md", planted.text))
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(typeCheck(t, list)); name != "a printf mistake" && !strings.Contains(got, planted.want) {
				t.Errorf("got %s, want an error of types at %s", got, planted.want)
			}
			out, err := vet(t, list)
			if err == nil || !strings.Contains(out, planted.want) {
				t.Errorf("got %v %q, want an error at %s", err, out, planted.want)
			}
		})
	}
}
