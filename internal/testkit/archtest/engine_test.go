package archtest

import (
	"go/ast"
	"go/types"
	"path"
	"strings"
	"testing"
)

const engineDir = "internal/engine"

// ownedTypes has the types of the engine whose private fields only the files of their part may touch.
var ownedTypes = []string{"cache", "cacheEnv", "saving", "paging", "waking", "row", "indexer", "builder", "ticket", "tickets", "ticketBook", "memoryPressure"}

func engineSources(m *module) []*source {
	_, of := packages(m.production())
	return of[engineDir]
}

// partOf returns the part of the engine that has a file: the first word of its name.
func partOf(file string) string {
	part, _, _ := strings.Cut(strings.TrimSuffix(path.Base(file), ".go"), "_")
	return part
}

func TestPartsOfEngineOwnTheirFields(t *testing.T) {
	m := thisModule(t)
	if found := m.eachPure(func(*types.Info, *ast.File) []violation { return nil }); len(found) > 0 {
		t.Fatal(found)
	}
	owners := map[types.Object]string{}
	for _, name := range ownedTypes {
		owned := m.pure.checked[engineDir].Scope().Lookup(name)
		if owned == nil {
			t.Fatalf("the engine has no type %s", name)
		}
		for field := range owned.Type().Underlying().(*types.Struct).Fields() {
			if !field.Exported() {
				owners[field] = partOf(m.fset.Position(field.Pos()).Filename)
			}
		}
	}
	for _, s := range engineSources(m) {
		for n := range ast.Preorder(s.file) {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			if owner, isOwned := owners[m.pure.info.Uses[selector.Sel]]; isOwned && owner != partOf(s.path) {
				t.Errorf("%s: touches field %s of part %q: call a method of that part", m.at(n.Pos()), selector.Sel.Name, owner)
			}
		}
	}
}
