package archtest

import (
	"cmp"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// moduleAPI returns the lines of all public packages. Examples, and the package behind the command
// bench, are not for import.
func moduleAPI(t *testing.T) (lines []string) {
	t.Helper()
	m := thisModule(t) // this also shows the sources to the cache of go test
	var public []string
	dirs, files := packages(m.production())
	for _, dir := range dirs {
		hidden := slices.Contains(strings.Split(dir, "/"), "internal") || within(dir, "examples") || within(dir, "bench")
		if !hidden && files[dir][0].file.Name.Name != "main" {
			public = append(public, path.Join(modulePath, dir))
		}
	}
	exports, err := exportData(public)
	if err != nil {
		t.Fatal(err)
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for _, imported := range public {
		p, err := compiled.Import(imported)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, packageAPI(p)...)
	}
	return lines
}

// lister collects the lines of a package.
type lister struct {
	p     *types.Package
	lines []string
}

func packageAPI(p *types.Package) []string {
	l := &lister{p: p}
	for _, name := range p.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch o := p.Scope().Lookup(name).(type) {
		case *types.Const:
			l.add("const %s %s = %s", name, l.text(o.Type()), o.Val().ExactString())
		case *types.Var:
			l.add("var %s %s", name, l.text(o.Type()))
		case *types.Func:
			l.add("func %s%s%s", name, l.parameters(o.Signature().TypeParams()), l.signature(o))
		case *types.TypeName:
			l.addType(name, o.Type())
		}
	}
	return l.lines
}

func (l *lister) add(format string, arguments ...any) {
	dir, _ := ours(l.p.Path())
	l.lines = append(l.lines, path.Join("holdfast", dir)+": "+fmt.Sprintf(format, arguments...))
}

// addType lists an alias like a type of its own, because its target may be internal.
func (l *lister) addType(name string, t types.Type) {
	declared := name
	if generic, ok := t.(interface{ TypeParams() *types.TypeParamList }); ok {
		declared += l.parameters(generic.TypeParams())
	}
	values, pointers := types.NewMethodSet(t), types.NewMethodSet(types.NewPointer(t))
	switch u := t.Underlying().(type) {
	case *types.Struct:
		l.add("type %s struct", declared)
		if types.Comparable(t) && values.Len() == pointers.Len() { // others are used through pointers
			l.add("type %s is comparable", name)
		}
		l.addFields(name, t, u)
	case *types.Interface:
		l.add("type %s interface", declared)
		l.addImplementable(name, u)
	default:
		l.add("type %s %s", declared, l.text(u))
	}
	for _, set := range []*types.MethodSet{values, pointers} {
		for m := range set.Methods() {
			receiver := name
			if values.Lookup(m.Obj().Pkg(), m.Obj().Name()) == nil {
				receiver = "*" + name
			}
			if m.Obj().Exported() {
				l.add("method (%s) %s%s", receiver, m.Obj().Name(), l.signature(m.Obj()))
			}
		}
	}
}

// addImplementable puts all methods of an interface that users can implement into one line, which
// a new method changes.
func (l *lister) addImplementable(name string, i *types.Interface) {
	var names []string
	for m := range i.Methods() {
		if !m.Exported() {
			return
		}
		names = append(names, m.Name())
	}
	if !i.IsMethodSet() {
		l.add("type %s is the constraint %s", name, l.text(i))
	}
	l.add("type %s has only the methods {%s}", name, strings.Join(names, ", "))
}

// addFields lists the fields of s that a selector finds in t, also those of embedded structs.
func (l *lister) addFields(name string, t types.Type, s *types.Struct) {
	for i := range s.NumFields() {
		f := s.Field(i)
		if found, _, _ := types.LookupFieldOrMethod(t, true, f.Pkg(), f.Name()); found != f {
			continue
		}
		if f.Exported() {
			l.add("field %s.%s %s", name, f.Name(), l.text(f.Type()))
			if member, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ","); member != "" {
				l.add("field %s.%s is %q in JSON", name, f.Name(), member)
			}
		}
		embedded := f.Type()
		if pointer, ok := embedded.(*types.Pointer); ok {
			embedded = pointer.Elem()
		}
		if inner, ok := embedded.Underlying().(*types.Struct); ok && f.Embedded() && inner != s {
			l.addFields(name, t, inner)
		}
	}
}

func (l *lister) signature(function types.Object) string {
	return strings.TrimPrefix(l.text(function.Type()), "func")
}

func (l *lister) parameters(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	var each []string
	for p := range list.TypeParams() {
		each = append(each, p.Obj().Name()+" "+l.text(p.Constraint()))
	}
	return "[" + strings.Join(each, ", ") + "]"
}

func (l *lister) text(t types.Type) string {
	return types.TypeString(withoutNames(t), func(p *types.Package) string {
		if p == l.p {
			return ""
		}
		return cmp.Or(listedAs[p.Path()], p.Name())
	})
}

// listedAs has the names of internal packages in the lists of releases, where they differ from today's.
// No program can write such a name.
var listedAs = map[string]string{modulePath + "/internal/base/simdisk": "sim"}

// withoutNames removes the names of parameters and results, on which no program depends.
func withoutNames(t types.Type) types.Type {
	tuple := func(named *types.Tuple) *types.Tuple {
		var list []*types.Var
		for v := range named.Variables() {
			list = append(list, types.NewParam(token.NoPos, nil, "", withoutNames(v.Type())))
		}
		return types.NewTuple(list...)
	}
	switch t := t.(type) {
	case *types.Signature:
		return types.NewSignatureType(nil, nil, nil, tuple(t.Params()), tuple(t.Results()), t.Variadic())
	case *types.Slice:
		return types.NewSlice(withoutNames(t.Elem()))
	case *types.Map:
		return types.NewMap(t.Key(), withoutNames(t.Elem()))
	}
	return t
}
