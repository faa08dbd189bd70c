//go:build integration

package vet

import (
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// namesOf returns the exported names of a package: functions, methods as
// Type.Method, and variables.
func namesOf(p *types.Package) (list []string) {
	for _, name := range p.Scope().Names() {
		switch object := p.Scope().Lookup(name).(type) {
		case *types.Func, *types.Var:
			list = append(list, name)
		case *types.TypeName:
			methods := types.NewMethodSet(types.NewPointer(object.Type()))
			if types.IsInterface(object.Type()) {
				methods = types.NewMethodSet(object.Type())
			}
			for method := range methods.Methods() {
				list = append(list, name+"."+method.Obj().Name())
			}
		}
	}
	return list
}

// load returns the packages of the standard library that the tables name.
func load(t *testing.T) map[string]*types.Package {
	t.Helper()
	var paths []string
	for name := range functions {
		if !strings.HasPrefix(name, root) {
			paths = append(paths, name)
		}
	}
	list, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes | packages.NeedExportFile}, paths...)
	if err != nil {
		t.Fatal(err)
	}
	loaded := map[string]*types.Package{}
	for _, p := range list {
		if len(p.Errors) > 0 {
			t.Fatal(p.Errors)
		}
		loaded[p.PkgPath] = p.Types
	}
	return loaded
}

func TestEveryNameOfTheTablesExists(t *testing.T) {
	fulltest.Slow(t, "runs the go command")
	loaded := load(t)
	for name, p := range loaded {
		exported := namesOf(p)
		for _, e := range functions[name] {
			for pattern := range strings.FieldsSeq(e.names) {
				fits := func(exported string) bool {
					ok, err := path.Match(strings.TrimPrefix(pattern, "!"), exported)
					return ok && err == nil
				}
				if !slices.ContainsFunc(exported, fits) {
					t.Errorf("%s has nothing like %s", name, pattern)
				}
			}
		}
	}
	for name := range variables {
		at := strings.LastIndex(name, ".")
		if _, ok := loaded[name[:at]].Scope().Lookup(name[at+1:]).(*types.Var); !ok {
			t.Errorf("%s is no variable", name)
		}
	}
}
