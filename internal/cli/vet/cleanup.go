package vet

import (
	"go/ast"
	"go/token"
	"go/types"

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

// blindCleanups reports each Err and Done of a workflow's Context() in a deferred function or a Cleanup.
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
			if !allowed.silence(call.Pos()) {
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
