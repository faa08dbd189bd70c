package vet

import (
	"go/ast"
	"go/token"
	"go/types"
)

// These rules are found only in workflow code, so no fact names them, and they need no rank.
var (
	unrecordedContext = &rule{
		name: "replay", effect: "parks the run",
		use: "read the value before the call",
	}
	unrecordedChange = &rule{
		name: "replay", effect: "is left out by a replay",
		use: "change it outside of that function, or get the value from holdfast.Step",
	}
)

// visitUnrecorded examines the function that UnlessReplaying gets. It may have any effect, but a literal may neither
// use a workflow's context nor change the variables of the run.
func (w *walker) visitUnrecorded(c *ast.CallExpr) {
	if len(c.Args) != 1 {
		return
	}

	switch fn := ast.Unparen(c.Args[0]).(type) {
	case *ast.Ident:
		w.unrecorded[fn] = true
	case *ast.SelectorExpr:
		w.unrecorded[fn.Sel] = true // its receiver is evaluated in each execution
	case *ast.FuncLit:
		w.unrecorded[fn] = true
		if w.unit.role == workflow {
			w.checkUnrecorded(fn)
		}
	}
}

func (w *walker) checkUnrecorded(literal *ast.FuncLit) {
	ast.Inspect(literal.Body, func(n ast.Node) bool {
		if c, isCall := n.(*ast.CallExpr); isCall && w.givesContext(c) {
			w.note(c.Pos(), unrecordedContext, "the use of the context in UnlessReplaying")
		}
		for _, target := range w.targetsOf(n) {
			v, isVariable := w.base(target).(*types.Var)
			if isVariable && !encloses(literal, v.Pos()) && w.belongsToRun(v) {
				w.note(target.Pos(), unrecordedChange, "the change of "+v.Name()+" in UnlessReplaying")
			}
		}
		return true
	})
}

// targetsOf returns the expressions that a node changes.
func (s *survey) targetsOf(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.AssignStmt:
		return n.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	case *ast.RangeStmt:
		return []ast.Expr{n.Key, n.Value} // either may be nil, which has no base
	case *ast.CallExpr:
		builtin, isBuiltin := s.variableOf(n.Fun).(*types.Builtin)
		if isBuiltin && (builtin.Name() == "delete" || builtin.Name() == "clear" || builtin.Name() == "copy") {
			return n.Args[:1]
		}
	}
	return nil
}

// belongsToRun reports whether a variable is a parameter or a local variable of workflow code. A receiver, and a variable of
// the function that builds the app, is shared by all runs, as a metric is.
func (s *survey) belongsToRun(v *types.Var) (found bool) {
	for _, file := range s.pass.Files {
		ast.Inspect(file, func(n ast.Node) bool {
			if n == nil || found || !encloses(n, v.Pos()) {
				return false
			}
			switch n := n.(type) {
			case *ast.FuncDecl:
				found = v.Pos() > n.Name.Pos() && isWorkflowCode(s.pass.TypesInfo.TypeOf(n.Name))
			case *ast.FuncLit:
				found = isWorkflowCode(s.pass.TypesInfo.TypeOf(n))
			}
			return true
		})
	}
	return found
}

func isWorkflowCode(function types.Type) bool {
	signature, ok := function.(*types.Signature)
	return ok && roleOf(signature) == workflow
}

func encloses(n ast.Node, at token.Pos) bool { return n.Pos() <= at && at < n.End() }
