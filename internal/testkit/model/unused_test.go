//go:build integration

package model

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const holdfastPath = "github.com/holdfast-io/holdfast"

// Goal: the limits of the model are known. Method: the type checker finds the functions, methods and options
// of package holdfast and the fields of server.Config that these tests do not use, and testdata/unused.list must have a reason for each.
func TestEachUnusedMethodAndOptionHasAReason(t *testing.T) {
	unused := unusedNames(t)
	text, err := os.ReadFile("testdata/unused.list")
	if err != nil {
		t.Fatal(err)
	}
	reason, explained := "", map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "\t") {
			reason = strings.TrimSpace(line)
			continue
		}
		for pattern := range strings.FieldsSeq(line) {
			names := matching(t, pattern, unused)
			if len(names) == 0 || reason == "" {
				t.Errorf("%s has no reason, is used, or does not exist", pattern)
			}
			for _, name := range names {
				explained[name] = true
				t.Logf("%s: %s", name, reason)
			}
		}
	}
	for _, name := range unused {
		if !explained[name] {
			t.Errorf("no script uses %s: add a statement for it, or a reason to testdata/unused.list", name)
		}
	}
}

func matching(t *testing.T, pattern string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		matches, err := path.Match(pattern, name)
		if err != nil {
			t.Fatal(err)
		}
		return !matches
	})
}

// unusedNames returns names such as Alias, Update.Call and Retry.Max, sorted.
func unusedNames(t *testing.T) []string {
	files := token.NewFileSet()
	api, _ := typeCheck(t, files, holdfastPath, "../../../*.go", nil)
	servers, _ := typeCheck(t, files, holdfastPath+"/server", "../../../server/config.go", nil)
	_, uses := typeCheck(t, files, "model", "*_test.go", onlyAPI{api, servers})
	unused := publicNames(api)
	for field := range servers.Scope().Lookup("Config").Type().Underlying().(*types.Struct).Fields() {
		if field.Exported() {
			unused[field.Pos()] = "Config." + field.Name()
		}
	}
	for _, used := range uses {
		delete(unused, used.Pos())
	}
	return slices.Sorted(maps.Values(unused))
}

// publicNames returns the functions, the methods and the fields of options, by their positions.
func publicNames(api *types.Package) map[token.Pos]string {
	names := map[token.Pos]string{}
	add := func(prefix string, o types.Object) {
		if _, known := names[o.Pos()]; o.Exported() && !known { // several types may embed one method
			names[o.Pos()] = prefix + o.Name()
		}
	}
	for _, name := range api.Scope().Names() {
		switch o := api.Scope().Lookup(name).(type) {
		case *types.Func:
			add("", o)
		case *types.TypeName:
			if !o.Exported() {
				continue
			}
			for method := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
				add(name+".", method.Obj())
			}
			if options, ok := o.Type().Underlying().(*types.Struct); ok && hasListedFields(name) {
				for field := range options.Fields() {
					add(name+".", field)
				}
			}
		}
	}
	return names
}

// hasListedFields reports whether the fields of a type are options, or facts that a program can act on.
func hasListedFields(name string) bool {
	return strings.HasSuffix(name, "Options") || name == "Retry" || name == "Plan" || name == "Attempt"
}

// typeCheck checks files without their imports, except for api. It resolves the names of api, and needs
// no compiler.
func typeCheck(t *testing.T, files *token.FileSet, name, pattern string, api onlyAPI) (*types.Package, map[*ast.Ident]types.Object) {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	var parsed []*ast.File
	for _, path := range paths {
		if api == nil && strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, file)
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: api, Error: func(error) {}}
	checked, _ := config.Check(name, files, parsed, info) // the missing imports are errors
	return checked, info.Uses
}

type onlyAPI []*types.Package

func (i onlyAPI) Import(path string) (*types.Package, error) {
	for _, known := range i {
		if known.Path() == path {
			return known, nil
		}
	}
	return nil, errors.ErrUnsupported
}

// Goal: a fault of Holdfast cannot hide in the judges, too. Method: their imports are read.
func TestJudgesImportNothingOfHoldfast(t *testing.T) {
	paths, err := filepath.Glob("*/*.go")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no packages: %v", err)
	}
	drivers := []string{
		"invocations/invocations_test.go", "invocations/sdk_test.go", "invocations/service_test.go", "invocations/site_test.go",
		"runs/app_test.go", "runs/deployment_test.go", "runs/operator_test.go", "runs/partner_test.go", "runs/race_test.go",
		"runs/renewal_test.go", "runs/runs_test.go", "runs/saga_test.go", "runs/site_test.go", "runs/statement_test.go", "runs/version_test.go",
		"runs/wire_test.go", "runs/pass_test.go", "runs/repair_test.go", "runs/mailbox_test.go", "runs/reuse_test.go",
		"runs/cancellation_test.go", "runs/contract_test.go", "runs/doubt_test.go", "runs/mistake_test.go", "runs/status_test.go",
		"runs/creation_test.go", "runs/crowd_test.go", "runs/overlap_test.go", "runs/rename_test.go", "runs/revival_test.go",
		"runs/question_test.go", "runs/removal_test.go",
		"runs/saga_app_test.go", "runs/saga_customer_test.go", "runs/saga_legs_test.go", "runs/saga_shop_test.go",
	}
	for _, path := range paths {
		if slices.Contains(drivers, filepath.ToSlash(path)) { // they run the cases, and judge nothing
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			if imported := spec.Path.Value; strings.Contains(imported, holdfastPath) && !strings.Contains(imported, "/testkit/model/") {
				t.Errorf("%s imports %s", path, imported)
			}
		}
	}
}
