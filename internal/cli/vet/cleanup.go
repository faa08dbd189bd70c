package vet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// This file finds cleanups that ask ctx.Context() about a cancellation. Elsewhere that question is a harmless habit,
// but here it skips the work that undoes a cancelled run.

const endlessContextText = "the Context() of a workflow never ends, so this cleanup does not see a cancellation: " +
	"undo the work in ctx.OnFailure"

// cleanups has the facts of a package that decide about its cleanups.
type cleanups struct {
	*survey
	values map[types.Object]ast.Expr // of the variables; nil for one that is assigned several times
}

// blindCleanups reports each Err and Done of a workflow's Context() that decides about work in a deferred function or a Cleanup.
func (s *survey) blindCleanups(allowed *allowances) (found []analysis.Diagnostic) {
	c := newCleanups(s)
	seen := map[token.Pos]bool{} // A function may be deferred in many places.

	for node := range s.nodes() {
		body := c.cleanupOf(node)
		if body == nil {
			continue
		}
		for inner := range ast.Preorder(body) {
			call, ok := inner.(*ast.CallExpr)
			if !ok || !c.asksForEnd(call) || seen[call.Pos()] {
				continue
			}
			seen[call.Pos()] = true
			if c.decidesWork(body, call) && !allowed.silence(call.Pos()) {
				found = append(found, analysis.Diagnostic{Pos: call.Pos(), Category: "cleanup", Message: endlessContextText})
			}
		}
	}
	return found
}

func newCleanups(s *survey) *cleanups {
	c := &cleanups{survey: s, values: map[types.Object]ast.Expr{}}
	for node := range s.nodes() {
		for variable, value := range s.assigned(node) {
			// A parameter or a field has other values, too.
			if _, again := c.values[variable]; again || !declares(node, variable) {
				value = nil
			}
			c.values[variable] = value
		}
	}
	return c
}

func declares(node ast.Node, variable types.Object) bool {
	return node.Pos() <= variable.Pos() && variable.Pos() < node.End()
}

// resolve returns the only value of a variable, and any other expression as it is.
func (c *cleanups) resolve(e ast.Expr) ast.Expr {
	if value := c.values[c.variableOf(e)]; value != nil {
		return ast.Unparen(value)
	}
	return ast.Unparen(e)
}

// cleanupOf returns the body of the function that a node defers or passes to Cleanup, or nil.
func (c *cleanups) cleanupOf(node ast.Node) ast.Node {
	var function ast.Expr
	switch node := node.(type) {
	case *ast.DeferStmt:
		if body := c.bodyOf(c.callee(node.Call)); body != nil {
			return body
		}
		function = node.Call.Fun
	case *ast.CallExpr:
		if !c.callsOneOf(node, "WorkflowContext.Cleanup") {
			return nil
		}
		function = node.Args[len(node.Args)-1]
	default:
		return nil
	}

	function = c.resolve(function)
	if literal, ok := function.(*ast.FuncLit); ok {
		return literal.Body
	}
	declared, _ := c.variableOf(function).(*types.Func)
	return c.bodyOf(declared)
}

// asksForEnd reports whether a call is Err or Done of the Context() of a workflow.
func (c *cleanups) asksForEnd(call *ast.CallExpr) bool {
	selector, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	if !ok || (selector.Sel.Name != "Err" && selector.Sel.Name != "Done") {
		return false
	}
	return c.receiverOf(c.resolve(selector.X), "WorkflowContext.Context") != nil
}

// decidesWork reports whether work in a body may wait for the end that an expression asks about. It does not if the
// answer is only logged, returned or dropped, or only ends the function early.
func (c *cleanups) decidesWork(body ast.Node, answer ast.Expr) bool {
	path := pathTo(body, answer)
	for i, parent := range slices.Backward(path) {
		if i > 0 {
			if clause, ok := path[i-1].(*ast.CommClause); ok && clause.Comm == parent {
				return c.selectsWork(path[i-2], clause)
			}
		}

		switch parent := parent.(type) {
		case *ast.CallExpr:
			if !c.isIdleCall(parent) {
				return true
			}
		case *ast.ExprStmt, *ast.ReturnStmt:
			return false
		case *ast.AssignStmt, *ast.ValueSpec:
			return c.decidesWorkLater(body, parent)
		case *ast.IfStmt:
			return c.branchesToWork(parent)
		case ast.Stmt:
			return c.doesWork(parent) || leaves(parent)
		}
	}
	return true
}

// pathTo returns the nodes around a target, with the outermost one first.
func pathTo(root, target ast.Node) (path []ast.Node) {
	ast.PreorderStack(root, nil, func(n ast.Node, stack []ast.Node) bool {
		if n == target {
			path = slices.Clone(stack)
		}
		return path == nil
	})
	return path
}

// decidesWorkLater applies decidesWork to the later uses of the variables that an assignment sets.
func (c *cleanups) decidesWorkLater(body, assignment ast.Node) bool {
	for variable := range c.assigned(assignment) {
		for node := range ast.Preorder(body) {
			name, ok := node.(*ast.Ident)
			if ok && name.Pos() >= assignment.End() && c.pass.TypesInfo.Uses[name] == variable && c.decidesWork(body, name) {
				return true
			}
		}
	}
	return false
}

// branchesToWork reports whether a statement may do work, or let the code after it run, only if the context has ended.
func (c *cleanups) branchesToWork(statement *ast.IfStmt) bool {
	if comparison, ok := ast.Unparen(statement.Cond).(*ast.BinaryExpr); ok && comparison.Op == token.NEQ && c.isNil(comparison.Y) {
		return c.doesWork(statement.Body) || (statement.Else != nil && leaves(statement.Else))
	}
	return c.doesWork(statement) || leaves(statement)
}

func (c *cleanups) isNil(e ast.Expr) bool { return c.pass.TypesInfo.Types[e].IsNil() }

// selectsWork is branchesToWork for the clause of a select that receives from Done.
func (c *cleanups) selectsWork(clauses ast.Node, ended *ast.CommClause) bool {
	for node := range ast.Preorder(clauses) {
		if other, ok := node.(*ast.CommClause); ok && other != ended && leaves(other) {
			return true
		}
	}
	return slices.ContainsFunc(ended.Body, func(s ast.Stmt) bool { return c.doesWork(s) })
}

// doesWork reports whether code does more than log and return.
func (c *cleanups) doesWork(code ast.Node) bool {
	for node := range ast.Preorder(code) {
		switch node := node.(type) {
		case *ast.CallExpr:
			if !c.isIdleCall(node) {
				return true
			}
		case *ast.AssignStmt:
			if node.Tok != token.DEFINE {
				return true
			}
		case *ast.IncDecStmt, *ast.SendStmt:
			return true
		}
	}
	return false
}

// isIdleCall reports whether a call only logs, reads the context, or makes or examines an error.
func (c *cleanups) isIdleCall(call *ast.CallExpr) bool {
	f := c.callee(call)
	if f == nil || f.Pkg() == nil {
		return f != nil // only the method Error has no package
	}
	if f.Pkg().Path() == root {
		return f.Name() == "Context" || slices.Contains(harmless, f.Name())
	}
	return slices.Contains([]string{"context", "errors", "fmt", "log", "log/slog"}, f.Pkg().Path())
}

// leaves reports whether code may skip the statements after it.
func leaves(code ast.Node) bool {
	for node := range ast.Preorder(code) {
		switch node.(type) {
		case *ast.ReturnStmt, *ast.BranchStmt:
			return true
		}
	}
	return false
}
