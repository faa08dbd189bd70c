//go:build windows || (linux && integration)

package windows

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/cli/scaffold"
)

// checkout is the root of the repository.
const checkout = "../../.."

// fileOrBlock matches the name of a Go file in prose, or a block of Go.
var fileOrBlock = regexp.MustCompile("`(\\w+\\.go)`|(?s)\n```go\n(.*?)```")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// goForWindows runs the go command in a directory. It adds no flag for the compiler, because each other set of
// flags would cost a cold build of several minutes.
func goForWindows(t *testing.T, dir string, arguments ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", arguments...)
	command.Dir = dir
	command.Env = append(command.Environ(), "GOOS=windows", "GOARCH=amd64")
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
}

// program is a package, or a list of files. A name that ends with .test stands for its tests.
type program struct {
	name    string
	sources []string
}

func fromPackage(name, pkg string) program { return program{name, []string{pkg}} }

// fromProject names the files of a project. As a module of its own, it would have all of Holdfast compiled again.
func fromProject(t *testing.T, name, dir string) program {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	must(t, err)
	return program{name, files}
}

func (p program) build(t *testing.T, to string) {
	t.Helper()
	command := []string{"build"}
	if strings.HasSuffix(p.name, ".test") {
		command = []string{"test", "-c", "-vet=off"}
	}
	command = append(command, "-ldflags=-s", "-o", filepath.Join(to, p.name+".exe"))
	goForWindows(t, checkout, append(command, p.sources...)...)
}

// buildPrograms returns a new directory with a golden trace, the programs that the checks run, and some more.
func buildPrograms(t *testing.T, more ...program) string {
	t.Helper()
	mistake, shop := followTutorial(t)
	all := append(more,
		fromPackage("holdfast", "./cmd/holdfast"),
		fromPackage("bank", "./examples/bank"),
		fromPackage("platform.test", "./internal/base/platform"),
		fromProject(t, "mistake.test", mistake),
		fromProject(t, "shop.test", shop),
		fromProject(t, "shop", shop),
	)

	// Otherwise each of the parallel builds would compile the packages that they share.
	goForWindows(t, checkout, "build", "./server", "./holdfasttest")

	to := t.TempDir()
	built := t.Run("build", func(t *testing.T) {
		for _, p := range all {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				p.build(t, to)
			})
		}
	})
	if !built {
		t.FailNow()
	}

	t.Run("write the golden trace", func(t *testing.T) {
		t.Setenv("HOLDFAST_UPDATE", "1")
		simulateFailingDisk(t, filepath.Join(to, traceName))
	})
	return to
}

// traceName is the name of a golden trace among the programs. For Wine, it is written on Linux.
const traceName = "disk.trace"

// simulateFailingDisk runs a world whose golden trace has errors with the paths of files.
func simulateFailingDisk(t *testing.T, trace string) {
	add := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("counter"), "add")
	app := holdfast.NewApp("counter", add.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
		ctx.State += n
		return ctx.State, nil
	}))

	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for range 20 {
				if _, err := add.Call(w.UntilAnswered(c), "visits", 1); err != nil {
					w.Fatalf("add: %v", err)
				}
			}
		})
	}, holdfasttest.Seeds(1), holdfasttest.Rate(holdfasttest.FailedSync, 0.2), holdfasttest.Golden(trace))
}

// followTutorial returns the directories of its project: when the tests first find the planted mistake, and at the end.
func followTutorial(t *testing.T) (mistake, shop string) {
	t.Helper()
	mistake = t.TempDir()
	shop = filepath.Join(t.TempDir(), "shop")
	_, err := scaffold.Project{Dir: shop, Checkout: checkout}.Write()
	must(t, err)
	goForWindows(t, shop, "mod", "tidy") // Wine has no network, so its go command needs these modules in the cache

	file := ""
	for _, match := range fileOrBlock.FindAllStringSubmatch(tutorial(t), -1) {
		name, block := match[1], match[2]
		if name != "" {
			file = name
			continue
		}

		edit(t, filepath.Join(shop, file), block)
		if file == "order_test.go" {
			must(t, os.CopyFS(mistake, os.DirFS(shop)))
		}
	}
	return mistake, shop
}

// tutorial returns the text of all its pages.
func tutorial(t *testing.T) string {
	t.Helper()
	pages, err := filepath.Glob(checkout + "/docs/guide/tutorial/*.md")
	must(t, err)

	var all strings.Builder
	for _, page := range pages {
		text, err := os.ReadFile(page)
		must(t, err)
		all.Write(text)
	}
	return all.String()
}

// edit applies a block of the tutorial, which is a whole file or replaces one function.
func edit(t *testing.T, name, block string) {
	t.Helper()
	if strings.HasPrefix(block, "package ") {
		must(t, os.WriteFile(name, []byte(block), 0o600))
		return
	}

	old, err := os.ReadFile(name)
	must(t, err)
	file, err := parser.ParseFile(token.NewFileSet(), name, old, 0)
	must(t, err)
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && strings.Contains(block, "func "+f.Name.Name+"(") {
			text := string(old[:f.Pos()-file.FileStart]) + block + string(old[f.End()-file.FileStart:])
			must(t, os.WriteFile(name, []byte(text), 0o600))
			return
		}
	}
	t.Fatalf("this block replaces no function of %s:\n%s", name, block)
}
