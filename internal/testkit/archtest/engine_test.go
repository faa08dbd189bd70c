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

const engineDir = "internal/engine"

// partitionMethodsMax bounds the methods of engine.Partition. Each of them can touch all state of a partition.
const partitionMethodsMax = 245

// partitionReachMax bounds those methods together with the methods of the types that hold a Partition, and the
// functions that take either. Otherwise a wrapper would be a way around the first bound.
const partitionReachMax = 617

// ownedTypes has the types of the engine whose private fields only the files of their part may touch.
var ownedTypes = []string{"cache", "cacheEnv", "saving", "paging", "waking", "row", "indexer", "builder", "ticket", "tickets", "ticketBook"}

func engineSources(m *module) []*source {
	_, of := packages(m.production())
	return of[engineDir]
}

// engineParts returns the part of each file in the table of the engine's design.
func engineParts(m *module) map[string]string {
	parts := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| (\\w+) \\| `([^|]+\\.go)` \\|").FindAllStringSubmatch(m.texts[engineDir+"/DESIGN.md"], -1) {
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
			t.Errorf("%s is not in the table of files in DESIGN.md", s.path)
		}
		delete(parts, s.path)
	}
	if len(parts) > 0 {
		t.Errorf("DESIGN.md lists files that do not exist: %v", slices.Sorted(maps.Keys(parts)))
	}
}

func TestPartitionHasLimitedMethods(t *testing.T) {
	count := 0
	for _, s := range engineSources(thisModule(t)) {
		for _, declaration := range s.file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv != nil && receiverOf(f).Name == "Partition" {
				count++
			}
		}
	}
	if count == 0 || count > partitionMethodsMax {
		t.Errorf("Partition has %d methods, want 1 to %d: give new ones to a part, see %s/DESIGN.md", count, partitionMethodsMax, engineDir)
	}
}

// isOneOf reports whether an expression names one of some types, or a pointer to one.
func isOneOf(e ast.Expr, types map[string]bool) bool {
	if pointer, ok := e.(*ast.StarExpr); ok {
		e = pointer.X
	}
	name, ok := e.(*ast.Ident)
	return ok && types[name.Name]
}

// partitionHolders returns Partition, the structs with a field of that type, and those that embed one of these.
func partitionHolders(sources []*source) map[string]bool {
	partition := map[string]bool{"Partition": true}
	holders := maps.Clone(partition)
	holds := func(f *ast.Field) bool {
		return isOneOf(f.Type, partition) || f.Names == nil && isOneOf(f.Type, holders)
	}
	for before := 0; before < len(holders); {
		before = len(holders)
		for _, s := range sources {
			for n := range ast.Preorder(s.file) {
				spec, ok := n.(*ast.TypeSpec)
				if !ok {
					continue
				}
				if fields, ok := spec.Type.(*ast.StructType); ok && slices.ContainsFunc(fields.Fields.List, holds) {
					holders[spec.Name.Name] = true
				}
			}
		}
	}
	return holders
}

func TestLimitedCodeReachesAllOfPartition(t *testing.T) {
	sources := engineSources(thisModule(t))
	holders, count := partitionHolders(sources), 0
	isHolder := func(f *ast.Field) bool { return isOneOf(f.Type, holders) }
	for _, s := range sources {
		for _, declaration := range s.file.Decls {
			f, ok := declaration.(*ast.FuncDecl)
			if ok && (f.Recv != nil && isHolder(f.Recv.List[0]) || slices.ContainsFunc(f.Type.Params.List, isHolder)) {
				count++
			}
		}
	}
	if !holders["erasure"] || count > partitionReachMax {
		t.Errorf("%d functions reach all fields of Partition, through %v; want at most %d: let a new part take only what it needs, see %s/DESIGN.md",
			count, slices.Sorted(maps.Keys(holders)), partitionReachMax, engineDir)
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
