package vet

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// unit is a function that has a role of its own: a declared function, or a literal whose
// parameters or use give it another role than the surrounding function has.
type unit struct {
	object *types.Func // nil for a literal
	body   ast.Node
	role   role
	found  []finding
	calls  []call
}

// finding is a place that breaks a rule.
type finding struct {
	at   token.Pos
	rule *rule
	what string
}

// call is a place where a function is called, or passed on to be called.
type call struct {
	at     token.Pos
	callee *types.Func
	role   role // whose rules apply to the call
	sorted bool // the order of its result does not matter
}

// survey has the units of a package.
type survey struct {
	pass  *analysis.Pass
	units []*unit
	// bodies has the declared functions.
	bodies map[*types.Func]ast.Node
	// aliases has the package variables that hold a function or variable of
	// the tables, such as var now = time.Now.
	aliases map[types.Object]types.Object
	// unrecorded has the functions that only UnlessReplaying runs, which may have effects.
	unrecorded map[ast.Node]bool
}

// newSurvey finds the functions of a package outside of its tests.
func newSurvey(pass *analysis.Pass) *survey {
	s := &survey{pass: pass, bodies: map[*types.Func]ast.Node{}, aliases: map[types.Object]types.Object{}, unrecorded: map[ast.Node]bool{}}
	s.recordAliases()
	for _, file := range s.files() {
		for _, declaration := range file.Decls {
			s.declare(declaration)
		}
	}
	s.findUnrecorded()
	for i := 0; i < len(s.units); i++ { // a walk adds units
		newWalker(s, s.units[i]).walk()
	}
	return s
}

// files lists the files that are not tests.
func (s *survey) files() (list []*ast.File) {
	for _, file := range s.pass.Files {
		if name := s.pass.Fset.Position(file.Package).Filename; !strings.HasSuffix(name, "_test.go") {
			list = append(list, file)
		}
	}
	return list
}

// declare makes units of a declaration.
func (s *survey) declare(declaration ast.Decl) {
	f, ok := declaration.(*ast.FuncDecl)
	if !ok {
		s.units = append(s.units, &unit{body: declaration})
		return
	}
	object, _ := s.pass.TypesInfo.Defs[f.Name].(*types.Func)
	if f.Body != nil && object != nil {
		s.units = append(s.units, &unit{object: object, body: f.Body, role: roleOf(object.Signature())})
		s.bodies[object] = f.Body
	}
}

// bodyOf returns the body of a function of the package, or nil. The function may be nil.
func (s *survey) bodyOf(f *types.Func) ast.Node {
	if f == nil {
		return nil
	}
	return s.bodies[f.Origin()]
}

// recordAliases notes package variables that begin as another name for
// something of the tables.
func (s *survey) recordAliases() {
	for _, start := range s.pass.TypesInfo.InitOrder {
		target := s.variableOf(start.Rhs)
		if target == nil {
			continue
		}
		if _, ok := known(target); ok {
			s.aliases[start.Lhs[0]] = target
		}
	}
}
