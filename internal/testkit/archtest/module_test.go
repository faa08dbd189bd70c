package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var _ = fulltest.Spacious()

// modulePath is the import path of the root package.
const modulePath = "github.com/holdfast-io/holdfast"

// source is one parsed Go file.
type source struct {
	path      string // slash-separated, from the root of the module
	dir       string // of its package; "" is the root
	test      bool   // *_test.go
	generated bool   // written by a program
	file      *ast.File
	text      []byte
}

// module has the files that the rules check: every Go file, and every text file.
type module struct {
	fset    *token.FileSet
	sources []*source
	texts   map[string]string // path → content, of documents and scripts
	gomod   string
	pure    *typeChecker // of eachPure, after its first call
}

// violation is a place that breaks a rule.
type violation struct{ where, what string }

// rule is a rule for the whole module.
type rule struct {
	name   string
	reason string // for the rule; printed with every violation
	check  func(*module) []violation
}

// rules returns all rules.
func rules() []rule {
	return slices.Concat(layerRules(), purityRules(), sizeRules(), documentRules(), dependencyRules(), hygieneRules(), wordRules(), linkRules(), textRules())
}

// TestTheModuleObeysItsRules applies every rule to the code base.
func TestTheModuleObeysItsRules(t *testing.T) {
	m := thisModule(t)
	for _, r := range rules() {
		t.Run(r.name, func(t *testing.T) {
			for _, v := range r.check(m) {
				t.Errorf("%s: %s\n\twhy: %s", v.where, v.what, r.reason)
			}
		})
	}
}

// loaded is the result of thisModule.
var loaded *module

// thisModule returns the code base, which it reads once.
func thisModule(t *testing.T) *module {
	t.Helper()
	if loaded == nil {
		m, err := loadModule(moduleRoot(t))
		if err != nil {
			t.Fatal(err)
		}
		loaded = m
	}
	return loaded
}

// moduleRoot returns the directory of go.mod.
func moduleRoot(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			t.Fatal("no go.mod above the test")
		}
		dir = parent
	}
}

// loadModule reads every Go file and every document of the module at root.
// It skips nested modules, test data and ignored files.
func loadModule(root string) (*module, error) {
	files := map[string]string{}
	err := filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		relative = filepath.ToSlash(relative)
		if entry.IsDir() {
			if relative != "." && foreignDirectory(name, entry.Name()) {
				return filepath.SkipDir
			}
			return nil
		}
		if !isText(relative) || !entry.Type().IsRegular() {
			return nil
		}
		text, err := os.ReadFile(name)
		files[relative] = string(text)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the module at %s: %w", root, err)
	}
	return newModule(files)
}

// foreignDirectory reports whether the rules skip a directory.
func foreignDirectory(name, base string) bool {
	switch {
	case base == ".ci", base == ".github", base == "design": // the go.mod of the design pages only keeps them out of the zip
		return false
	case strings.HasPrefix(base, "."), strings.HasPrefix(base, "_"), base == "testdata":
		return true
	case strings.HasPrefix(base, "holdfast-bench-"), base == "node_modules": // data of a benchmark run, packages of npm
		return true
	}
	_, err := os.Stat(filepath.Join(name, "go.mod"))
	return err == nil
}

// isText reports whether a file is written by people.
func isText(name string) bool {
	switch path.Ext(name) {
	case ".go", ".md", ".sh", ".yml", ".yaml", ".proto", ".mod":
		return true
	}
	return strings.HasPrefix(name, ".ci/")
}

// newModule parses files, which are keyed by their path from the root.
func newModule(files map[string]string) (*module, error) {
	m := &module{fset: token.NewFileSet(), texts: map[string]string{}}
	names := make([]string, 0, len(files))
	for name := range files {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		m.texts[name] = files[name]
		if name == "go.mod" {
			m.gomod = files[name]
		}
		if path.Ext(name) != ".go" {
			continue
		}
		s, err := parseSource(m.fset, name, []byte(files[name]))
		if err != nil {
			return nil, err
		}
		m.sources = append(m.sources, s)
	}
	return m, nil
}

func parseSource(fset *token.FileSet, name string, text []byte) (*source, error) {
	file, err := parser.ParseFile(fset, name, text, parser.ParseComments)
	if err != nil {
		return nil, fmt.Errorf("parse: %w", err)
	}
	dir := path.Dir(name)
	if dir == "." {
		dir = ""
	}
	return &source{
		path:      name,
		dir:       dir,
		test:      strings.HasSuffix(name, "_test.go"),
		generated: ast.IsGenerated(file),
		file:      file,
		text:      text,
	}, nil
}

// production returns the files that are not tests.
func (m *module) production() []*source {
	var list []*source
	for _, s := range m.sources {
		if !s.test {
			list = append(list, s)
		}
	}
	return list
}

// packages groups sources by directory, in order.
func packages(sources []*source) (dirs []string, of map[string][]*source) {
	of = map[string][]*source{}
	for _, s := range sources {
		if _, ok := of[s.dir]; !ok {
			dirs = append(dirs, s.dir)
		}
		of[s.dir] = append(of[s.dir], s)
	}
	slices.Sort(dirs)
	return dirs, of
}

// at returns a place as path and line, which editors can open.
func (m *module) at(p token.Pos) string {
	position := m.fset.Position(p)
	return fmt.Sprintf("%s:%d", position.Filename, position.Line)
}

// imports returns the imports of a file.
func (s *source) imports() []string {
	list := make([]string, 0, len(s.file.Imports))
	for _, spec := range s.file.Imports {
		list = append(list, importPath(spec))
	}
	return list
}

func importPath(spec *ast.ImportSpec) string {
	p, err := strconv.Unquote(spec.Path.Value)
	if err != nil {
		return spec.Path.Value
	}
	return p
}

// ours returns the directory of an import of this module.
func ours(imported string) (dir string, ok bool) {
	if imported == modulePath {
		return "", true
	}
	return strings.CutPrefix(imported, modulePath+"/")
}

// standard reports whether an import belongs to the standard library: the first
// element of its path has no dot.
func standard(imported string) bool {
	first, _, _ := strings.Cut(imported, "/")
	return !strings.Contains(first, ".")
}

// within reports whether dir is base or below it.
func within(dir, base string) bool {
	return dir == base || strings.HasPrefix(dir, base+"/")
}

// named returns the directory of a package, or "the root package".
func named(dir string) string {
	if dir == "" {
		return "the root package"
	}
	return dir
}
