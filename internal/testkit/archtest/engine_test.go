package archtest

import (
	"go/ast"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	engineDir    = "internal/engine"
	engineDesign = "docs/design/engine.md"
)

// ownedTypes has the types of the engine whose private fields only the files of their part may touch.
var ownedTypes = []string{"cache", "cacheEnv", "saving", "paging", "waking", "row", "indexer", "builder", "ticket", "tickets", "ticketBook"}

func engineSources(m *module) []*source {
	_, of := packages(m.production())
	return of[engineDir]
}

// engineParts returns the part of each file in the table of the engine's design.
func engineParts(m *module) map[string]string {
	parts := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| (\\w+) \\| `([^|]+\\.go)` \\|").FindAllStringSubmatch(m.texts[engineDesign], -1) {
		for file := range strings.SplitSeq(row[2], "`, `") {
			parts[path.Join(engineDir, file)] = row[1]
		}
	}
	return parts
}

func TestDesignListsEachFileOfEngine(t *testing.T) {
	m := thisModule(t)
	parts := engineParts(m)
	for _, s := range engineSources(m) {
		if parts[s.path] == "" {
			t.Errorf("%s is not in the table of files in %s", s.path, engineDesign)
		}
		delete(parts, s.path)
	}
	if len(parts) > 0 {
		t.Errorf("%s lists files that do not exist: %v", engineDesign, slices.Sorted(maps.Keys(parts)))
	}
}

func TestPartsOfEngineOwnTheirFields(t *testing.T) {
	m := thisModule(t)
	if found := m.eachPure(func(*types.Info, *ast.File) []violation { return nil }); len(found) > 0 {
		t.Fatal(found)
	}
	parts, owners := engineParts(m), map[types.Object]string{}
	for _, name := range ownedTypes {
		owned := m.pure.checked[engineDir].Scope().Lookup(name)
		if owned == nil {
			t.Fatalf("the engine has no type %s", name)
		}
		for field := range owned.Type().Underlying().(*types.Struct).Fields() {
			if !field.Exported() {
				owners[field] = parts[m.fset.Position(field.Pos()).Filename]
			}
		}
	}
	for _, s := range engineSources(m) {
		for n := range ast.Preorder(s.file) {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			if owner, isOwned := owners[m.pure.info.Uses[selector.Sel]]; isOwned && owner != parts[s.path] {
				t.Errorf("%s: touches field %s of part %q: call a method of that part", m.at(n.Pos()), selector.Sel.Name, owner)
			}
		}
	}
}
