package archtest

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build/constraint"
	"go/importer"
	"go/types"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
)

// eachPure type-checks every pure package and calls look with its files. Code that does not
// type-check is a violation, because the rules cannot check it.
func (m *module) eachPure(look func(*types.Info, *ast.File) []violation) (found []violation) {
	dirs, _ := packages(m.production())
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !isPure(dir) })
	if m.pure == nil {
		var err error
		if m.pure, err = newTypeChecker(m, dirs); err != nil {
			return []violation{{"go list", err.Error()}}
		}
	}
	checker := m.pure
	for _, dir := range dirs {
		if _, err := checker.check(dir); err != nil {
			found = append(found, violation{dir, "does not type-check: " + err.Error()})
			continue
		}
		for _, s := range checker.files[dir] {
			found = append(found, look(checker.info, s.file)...)
		}
	}
	return found
}

// typeChecker type-checks packages of the module from their source. It gets the types of
// other packages from the export data of the compiler.
type typeChecker struct {
	module   *module
	files    map[string][]*source
	info     *types.Info
	checked  map[string]*types.Package
	external types.Importer
}

func newTypeChecker(m *module, dirs []string) (*typeChecker, error) {
	_, files := packages(m.production())
	c := &typeChecker{
		module:  m,
		files:   files,
		info:    &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}},
		checked: map[string]*types.Package{},
	}
	for dir := range files {
		files[dir] = slices.DeleteFunc(slices.Clone(files[dir]), func(s *source) bool { return !built(s) || isRunner(s.path) })
	}
	exports, err := exportData(c.externals(dirs))
	if err != nil {
		return nil, err
	}
	c.external = importer.ForCompiler(m.fset, "gc", func(path string) (io.ReadCloser, error) {
		name, ok := exports[path]
		if !ok {
			return nil, fmt.Errorf("no export data of %s", path)
		}
		return os.Open(name)
	})
	return c, nil
}

// externals returns the packages outside of the module that the given packages import,
// directly or through other packages of the module.
func (c *typeChecker) externals(dirs []string) []string {
	seen, queue := map[string]bool{}, slices.Clone(dirs)
	var list []string
	for len(queue) > 0 {
		dir := queue[0]
		queue = queue[1:]
		for _, s := range c.files[dir] {
			for _, imported := range s.imports() {
				if seen[imported] {
					continue
				}
				seen[imported] = true
				if own, ok := ours(imported); ok {
					queue = append(queue, own)
				} else {
					list = append(list, imported)
				}
			}
		}
	}
	slices.Sort(list)
	return list
}

// exports has the files with the export data of the packages that exportData has listed.
var exports = map[string]string{"unsafe": ""}

// exportData returns the files with the export data of packages, which the go command knows.
func exportData(paths []string) (map[string]string, error) {
	if !slices.ContainsFunc(paths, func(path string) bool { _, ok := exports[path]; return !ok }) {
		return exports, nil
	}
	args := append([]string{"list", "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}}={{.Export}}{{end}}"}, paths...)
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			err = fmt.Errorf("%w: %s", err, exit.Stderr)
		}
		return nil, err
	}
	for line := range strings.Lines(string(out)) {
		if path, file, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			exports[path] = file
		}
	}
	return exports, nil
}

// Import implements types.Importer.
func (c *typeChecker) Import(path string) (*types.Package, error) {
	if dir, ok := ours(path); ok {
		return c.check(dir)
	}
	return c.external.Import(path)
}

// check type-checks one package of the module.
func (c *typeChecker) check(dir string) (*types.Package, error) {
	if p, ok := c.checked[dir]; ok {
		return p, nil
	}
	if len(c.files[dir]) == 0 {
		return nil, fmt.Errorf("package %s has no Go files", named(dir))
	}
	var files []*ast.File
	for _, s := range c.files[dir] {
		files = append(files, s.file)
	}
	path := strings.TrimSuffix(modulePath+"/"+dir, "/")
	config := types.Config{Importer: c}
	p, err := config.Check(path, c.module.fset, files, c.info)
	if err != nil {
		return nil, err
	}
	c.checked[dir] = p
	return p, nil
}

// built reports whether a file belongs to the default build on this machine.
func built(s *source) bool {
	for _, group := range s.file.Comments {
		if group.Pos() > s.file.Package {
			break
		}
		for _, comment := range group.List {
			expression, err := constraint.Parse(comment.Text)
			if err == nil && !expression.Eval(defaultTag) {
				return false
			}
		}
	}
	return true
}

func defaultTag(tag string) bool {
	return tag == runtime.GOOS || tag == runtime.GOARCH || tag == "unix" || tag == "gc" || strings.HasPrefix(tag, "go1.")
}
