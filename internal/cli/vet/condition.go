package vet

import "go/ast"

// inCondition is found only in workflow code, so no fact names it, and it needs no rank.
var inCondition = &rule{
	name: "condition", effect: "parks the run",
	use: "read only variables there, and set them in a strand",
}

// visitCondition notes each call with a workflow's context in the function literal that When gets.
func (w *walker) visitCondition(when *ast.CallExpr) {
	if len(when.Args) != 2 || w.unit.role != workflow {
		return
	}
	literal, ok := ast.Unparen(when.Args[1]).(*ast.FuncLit)
	if !ok {
		return
	}
	within(literal.Body, func(n ast.Node) {
		if c, isCall := n.(*ast.CallExpr); isCall && w.givesContext(c) {
			w.note(c.Pos(), inCondition, "the use of the context in a condition")
		}
	})
}
