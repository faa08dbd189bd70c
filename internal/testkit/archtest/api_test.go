package archtest

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a review sees each change of the API, above all a removal. Method: each fact on which a
// program can depend is a line of apiFile, so the change shows in the diff of that file.

var rewrite = flag.Bool("rewrite", false, "write the present API to "+apiFile)

const (
	apiFile        = "testdata/api.txt"
	rewriteCommand = "go test ./internal/testkit/archtest -run APIIsListed -rewrite"
)

func TestAPIIsListed(t *testing.T) {
	t.Run("packages", func(t *testing.T) { checkAPI(t, isOfPackage, moduleAPI(t)) })
	t.Run("programs", func(t *testing.T) {
		fulltest.Slow(t, "builds programs")
		tool, program := buildPrograms(t, moduleRoot(t))
		checkAPI(t, isOfProgram, slices.Concat(toolAPI(t, tool), programAPI(t, program), httpAPI(t, program)))
	})
}

func isOfPackage(line string) bool { return strings.HasPrefix(line, "holdfast") }

func isOfProgram(line string) bool { return !isOfPackage(line) }

// checkAPI compares the present lines of one part of the API with the listed lines of that part.
// With -rewrite, it replaces those, and keeps the lines of the other part.
func checkAPI(t *testing.T, inPart func(line string) bool, present []string) {
	text, err := os.ReadFile(apiFile)
	if err != nil {
		t.Fatal(err)
	}
	var listed, others []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		if inPart(line) {
			listed = append(listed, line)
		} else {
			others = append(others, line)
		}
	}

	if *rewrite {
		lines := sortedSet(slices.Concat(others, present))
		if err := os.WriteFile(apiFile, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	gone, added := compareAPI(listed, present)
	if len(gone) > 0 {
		t.Errorf("these are gone or changed:\n%s\nwhy: a program that follows the documents of the last release must keep working. "+
			"If users gain by the break, give its upgrade step in the changelog, and run: %s", strings.Join(gone, "\n"), rewriteCommand)
	}
	if len(added) > 0 {
		t.Errorf("these are new:\n%s\nwhy: programs will depend on them. If that is intended, run: %s", strings.Join(added, "\n"), rewriteCommand)
	}
}

// compareAPI returns the listed lines that are not present, and the present lines that are not listed.
func compareAPI(listed, present []string) (gone, added []string) {
	return without(listed, present), without(present, listed)
}

// without returns the sorted lines that are not among the others.
func without(lines, others []string) []string {
	others = sortedSet(others)
	return slices.DeleteFunc(sortedSet(lines), func(line string) bool {
		_, found := slices.BinarySearch(others, line)
		return found
	})
}

func sortedSet(lines []string) []string { return slices.Compact(slices.Sorted(slices.Values(lines))) }

// releasedPackage is the package in which breaks are planted.
const releasedPackage = `package p
const Max = 10
var ErrFull error
type Port interface{ Put(key string) error }
type Wide interface{ Port }
type Sealed interface{ Name() string; sealed() }
type base struct{ Shared int }
func (base) Key() string { return "" }
type Config struct{ base; Size int ` + "`json:\"size\"`" + `; hidden bool }
func (c Config) Validate() error { return nil }
type Box[T any] struct{}
func (*Box[T]) Get() (v T) { return }
type Count int
type inner struct{ Depth int }
type Frame = inner
func Dial(url string, each func(n int)) {}
`

func TestPlantedBreaksOfAPackageAreFound(t *testing.T) {
	api := func(text string) []string {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "p.go", text, 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := new(types.Config).Check("p", fset, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return packageAPI(p)
	}
	for _, c := range []plantedChange{
		{"a renamed variable", "ErrFull", "ErrBusy", "var ErrFull", "var ErrBusy"},
		{"another value of a constant", "10", "11", "const Max", "const Max"},
		{"a variadic parameter", "func(n int))", "func(n int), more ...int)", "func Dial", "...int"},
		{"a new method of an interface", "error }", "error; Free() }", "type Port has only", "Free"},
		{"a new method of an embedded interface", "error }", "error; Free() }", "type Wide has only", "Free"},
		{"a sealed interface that was open", "error }", "error; sealed() }", "type Port has only", ""},
		{"another type of a field", "Size int", "Size int64", "Config.Size", "int64"},
		{"another name in JSON", `"size"`, `"bytes"`, "Config.Size", "bytes"},
		{"a lost promoted field", "Shared int", "shared int", "Config.Shared", ""},
		{"a lost promoted method", "Key()", "key()", "(Config) Key", ""},
		{"a method that needs a pointer", "(c Config)", "(c *Config)", "(Config) Validate", "(*Config) Validate"},
		{"a struct that is no longer comparable", "hidden bool", "hidden []bool", "Config is comparable", ""},
		{"a narrower constraint", "[T any]", "[T comparable]", "type Box", "comparable"},
		{"another underlying type", "Count int", "Count uint", "type Count", "uint"},
		{"a lost field behind an alias", "Depth", "depth", "Frame.Depth", ""},
		{"a new field is an addition", "hidden bool", "hidden, Open bool", "", "Config.Open"},
		{"a new method of a sealed interface is an addition", "sealed()", "sealed(); Age() int", "", "Age"},
		{"names of parameters do not count", "url string, each func(n int)", "address string, visit func(count int)", "", ""},
		{"unexported fields do not count", "hidden bool", "secret string", "", ""},
	} {
		c.check(t, releasedPackage, api)
	}
}

// plantedChange replaces a text. The lines that are gone and added must contain a text, or be
// none if that is empty.
type plantedChange struct{ name, from, to, gone, added string }

func (c plantedChange) check(t *testing.T, released string, api func(string) []string) {
	t.Helper()
	if !strings.Contains(released, c.from) {
		t.Fatalf("%s: found no %q", c.name, c.from)
	}
	gone, added := compareAPI(api(released), api(strings.Replace(released, c.from, c.to, 1)))
	has := func(lines []string, want string) bool {
		return (len(lines) == 0) == (want == "") && strings.Contains(strings.Join(lines, "\n"), want)
	}
	if !has(gone, c.gone) || !has(added, c.added) {
		t.Errorf("%s: got %q gone and %q added, want %q and %q", c.name, gone, added, c.gone, c.added)
	}
}

func TestPlantedBreaksOfFlagsAndRoutesAreFound(t *testing.T) {
	const help = "Flags:\n  -o, --output file   the file\n      --wait          wait for it\n  -app name\n    \tthe name\n\nGlobal Flags:\n      --json   print JSON\n"
	for _, c := range []plantedChange{
		{"a renamed flag", "--wait ", "--await ", "--wait", "--await"},
		{"a renamed flag of package flag", "-app", "-application", "--app", "--application"},
		{"a lost short form", "-o,", "   ", "get -o", ""},
		{"a flag that needs a value", "--wait     ", "--wait time", "--wait", "--wait="},
		{"a lost global flag", "--json", "", "--json", ""},
		{"descriptions do not count", "file   the file", "path   where to write", "", ""},
	} {
		c.check(t, help, func(text string) []string { return flagsIn("tool get", text) })
	}
	const document = `{"paths": {"/runs": {"get": {"responses": {"200": {}}, "parameters": [
		{"name": "status", "in": "query", "schema": {"enum": ["running", "failed"]}}, {"$ref": "#/components/parameters/Key"}]}}},
		"components": {"parameters": {"Key": {"name": "Idempotency-Key", "in": "header"}}, "schemas": {"Run": {"properties": {"id": {}}}}}}`
	for _, c := range []plantedChange{
		{"a renamed path", "/runs", "/workflows", "GET /runs", "GET /workflows"},
		{"another method", "get", "post", "GET /runs", "POST /runs"},
		{"another status", "200", "202", "200", "202"},
		{"a renamed parameter", "status", "state", "status", "state"},
		{"a parameter that becomes required", `"query"`, `"query", "required": true`, "status", "required"},
		{"a lost value", `, "failed"`, "", "failed", ""},
		{"a renamed header", "Idempotency-Key", "Key", "Idempotency-Key", "Key"},
		{"a renamed member", `"id"`, `"run"`, "Run.id", "Run.run"},
		{"a new value is an addition", `"failed"`, `"failed", "parked"`, "", "parked"},
	} {
		c.check(t, document, func(text string) []string { return routesIn(t, []byte(text)) })
	}
}
