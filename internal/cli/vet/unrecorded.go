package vet

import (
	"go/ast"
	"go/token"
	"go/types"
	"iter"
	"slices"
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

// findUnrecorded notes the functions that only UnlessReplaying runs: its arguments, and the values of variables and
// parameters that are used in no other way.
func (s *survey) findUnrecorded() {
	values, uses := s.functionVariables()
	isUnlessReplaying := func(e ast.Expr) bool {
		f, _ := s.variableOf(e).(*types.Func)
		return is(f, root, "WorkflowContext.UnlessReplaying")
	}
	for node := range s.nodes() {
		if c, ok := node.(*ast.CallExpr); ok && len(c.Args) == 1 {
			held := values[s.variableOf(c.Fun)]
			if isUnlessReplaying(c.Fun) || (len(held) == 1 && isUnlessReplaying(held[0])) {
				s.markUnrecorded(c.Args[0])
			}
		}
	}

	// Each variable that is found may be the last other use of another one.
	for before := 0; before != len(s.unrecorded); {
		before = len(s.unrecorded)
		for variable, names := range uses {
			if !slices.ContainsFunc(names, s.isRecorded) {
				for _, value := range values[variable] {
					s.markUnrecorded(value)
				}
			}
		}
	}
}

// functionVariables returns the values and the other uses of the local variables and parameters that hold functions.
func (s *survey) functionVariables() (values map[types.Object][]ast.Expr, uses map[types.Object][]*ast.Ident) {
	values = map[types.Object][]ast.Expr{}
	uses = map[types.Object][]*ast.Ident{}
	isTarget := map[ast.Expr]bool{}

	for node := range s.nodes() {
		for variable, value := range s.assigned(node) {
			if value != nil && isLocalFunction(variable) {
				values[variable] = append(values[variable], value)
			}
		}
		switch node := node.(type) {
		case *ast.AssignStmt:
			for _, target := range node.Lhs {
				isTarget[target] = true
			}
		case *ast.CallExpr:
			for parameter, argument := range s.arguments(node) {
				if isLocalFunction(parameter) {
					values[parameter] = append(values[parameter], argument)
				}
			}
		case *ast.Ident:
			if variable := s.pass.TypesInfo.Uses[node]; isLocalFunction(variable) && !isTarget[node] {
				uses[variable] = append(uses[variable], node)
			}
		}
	}
	return values, uses
}

// arguments yields the parameters of a function of the package with their arguments in a call.
func (s *survey) arguments(c *ast.CallExpr) iter.Seq2[types.Object, ast.Expr] {
	return func(yield func(types.Object, ast.Expr) bool) {
		f := s.callee(c)
		if s.bodyOf(f) == nil || f.Signature().Params().Len() != len(c.Args) {
			return
		}
		for i, argument := range c.Args {
			if !yield(f.Origin().Signature().Params().At(i), argument) {
				return
			}
		}
	}
}

// isLocalFunction leaves out named results, which a return uses without naming them.
func isLocalFunction(object types.Object) bool {
	v, ok := object.(*types.Var)
	return ok && (v.Kind() == types.LocalVar || v.Kind() == types.ParamVar) && coreOf[*types.Signature](v.Type())
}

func (s *survey) markUnrecorded(function ast.Expr) {
	switch fn := ast.Unparen(function).(type) {
	case *ast.Ident, *ast.FuncLit:
		s.unrecorded[fn] = true
	case *ast.SelectorExpr:
		s.unrecorded[fn.Sel] = true // its receiver is evaluated in each execution
	}
}

// isRecorded reports whether a name is outside of all functions that only UnlessReplaying runs.
func (s *survey) isRecorded(name *ast.Ident) bool {
	for function := range s.unrecorded {
		if encloses(function, name.Pos()) {
			return false
		}
	}
	return true
}

// checkUnrecorded examines a literal that only UnlessReplaying runs. It may have any effect, but may neither use a
// workflow's context nor change the variables of the run.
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
