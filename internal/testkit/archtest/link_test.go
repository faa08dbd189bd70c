package archtest

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
)

func linkRules() []rule {
	return []rule{{
		name: "documents link to code that exists",
		reason: "a reader follows a link such as [`Loop.Turn`](loop.go) to find a function, so the file must declare it; " +
			"after a rename, mend the document",
		check: checkCodeLinks,
	}, {
		name: "documents name paths that exist",
		reason: "a path to a moved or deleted package misleads the reader; " +
			"name the new path",
		check: checkPaths,
	}}
}

// codePath matches a path of this module in code type.
var codePath = regexp.MustCompile("`((?:internal|host|cmd|client|server|holdfasttest)/[a-z0-9_./]*[a-z0-9_])`")

func checkPaths(m *module) (found []violation) {
	exists := map[string]bool{}
	for _, s := range m.sources {
		exists[s.path] = true
		for dir := s.dir; dir != "." && dir != ""; dir = path.Dir(dir) {
			exists[dir] = true
		}
	}
	for name, text := range m.texts {
		if path.Ext(name) != ".md" || name == "CHANGELOG.md" {
			continue
		}
		for number, line := range strings.Split(text, "\n") {
			for _, match := range codePath.FindAllStringSubmatch(line, -1) {
				if _, isText := m.texts[match[1]]; !exists[match[1]] && !isText && !strings.Contains(match[1], "testdata") {
					found = append(found, violation{fmt.Sprintf("%s:%d", name, number+1), match[1] + " does not exist"})
				}
			}
		}
	}
	slices.SortFunc(found, func(a, b violation) int { return strings.Compare(a.where, b.where) })
	return found
}

// codeLink matches a link from a name in code type to a Go file.
var codeLink = regexp.MustCompile("\\[`([^`]+)`\\]\\(([^)\\s]+\\.go)\\)")

func checkCodeLinks(m *module) (found []violation) {
	declared := map[string][]string{}
	for _, s := range m.sources {
		declared[s.path] = declarations(s.file)
	}
	for name, text := range m.texts {
		if path.Ext(name) != ".md" {
			continue
		}
		for number, line := range strings.Split(text, "\n") {
			for _, link := range codeLink.FindAllStringSubmatch(line, -1) {
				if file := path.Join(path.Dir(name), link[2]); !slices.Contains(declared[file], link[1]) {
					found = append(found, violation{fmt.Sprintf("%s:%d", name, number+1), file + " does not declare " + link[1]})
				}
			}
		}
	}
	slices.SortFunc(found, func(a, b violation) int { return strings.Compare(a.where, b.where) })
	return found
}

// declarations returns the names of the functions, methods and types of a file, a method
// as Type.Method.
func declarations(file *ast.File) (names []string) {
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			names = append(names, methodName(d))
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if t, ok := spec.(*ast.TypeSpec); ok {
					names = append(names, t.Name.Name)
				}
			}
		}
	}
	return names
}

func methodName(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return d.Name.Name
	}
	return receiverOf(d).Name + "." + d.Name.Name
}
