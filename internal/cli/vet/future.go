package vet

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// This file finds code that takes a future for a wait or for a channel.

const (
	unusedWhenText    = "When only returns a future, and does not wait: call Await on it"
	unusedReceiveText = "Receive only returns a future, and neither waits nor takes anything: call Await on it"
	lostSignalText    = "Ready takes a signal or request, which is lost because the body awaits another Receive: " +
		"keep the future in a variable, and await that"
)

// misusedFutures reports the futures of When and Receive that code drops.
func (s *survey) misusedFutures(allowed *allowances) (found []analysis.Diagnostic) {
	report := func(at ast.Node, text string) {
		if text != "" && !allowed.silence(at.Pos()) {
			found = append(found, analysis.Diagnostic{Pos: at.Pos(), Category: "future", Message: text})
		}
	}

	for node := range s.nodes() {
		switch node := node.(type) {
		case *ast.ExprStmt:
			report(node, s.unusedFuture(node.X))
		case *ast.DeferStmt:
			report(node, s.unusedFuture(node.Call))
		case *ast.ForStmt:
			report(node.Cond, s.lostSignal(node.Cond, node.Body))
		case *ast.IfStmt:
			report(node.Cond, s.lostSignal(node.Cond, node.Body))
		}
	}
	return found
}

// unusedFuture returns the finding for an expression whose value is dropped, or "". Timers and promises are left alone:
// they are steps, so removing one could park open runs.
func (s *survey) unusedFuture(e ast.Expr) string {
	if call, ok := ast.Unparen(e).(*ast.CallExpr); ok && is(s.callee(call), root, "When") {
		return unusedWhenText
	}
	if s.signalOf(e) != nil {
		return unusedReceiveText
	}
	return ""
}

// lostSignal returns the finding for a condition that takes a signal in order to look at it, or "". The condition may be nil.
func (s *survey) lostSignal(condition ast.Expr, body *ast.BlockStmt) string {
	signal := s.signalOf(s.receiverOf(condition, "Future.Ready"))
	if signal != nil && s.awaitsSignal(body, signal, map[ast.Node]bool{}) {
		return lostSignalText
	}
	return ""
}

// signalOf returns S if an expression is S.Receive(ctx), for a signal or a request. Otherwise it returns nil.
func (s *survey) signalOf(e ast.Expr) ast.Expr {
	return s.receiverOf(e, "Signal.Receive", "Request.Receive")
}

// receiverOf returns the receiver if an expression calls one of some methods of package holdfast. Otherwise it returns nil.
func (s *survey) receiverOf(e ast.Expr, methods ...string) ast.Expr {
	call, ok := ast.Unparen(e).(*ast.CallExpr)
	if !ok {
		return nil
	}
	selector, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	if !ok || !s.callsOneOf(call, methods...) {
		return nil
	}
	return selector.X
}

// callsOneOf reports whether a call is one of some functions or methods of package holdfast.
func (s *survey) callsOneOf(call *ast.CallExpr, names ...string) bool {
	callee := s.callee(call)
	return slices.ContainsFunc(names, func(name string) bool { return is(callee, root, name) })
}

// awaitsSignal reports whether code waits for a new future of a signal: itself, or through a function of the package.
func (s *survey) awaitsSignal(code ast.Node, signal ast.Expr, seen map[ast.Node]bool) bool {
	seen[code] = true
	futures := map[types.Object]bool{} // the variables that the code has given such a future so far
	isFuture := func(e ast.Expr) bool { return futures[s.variableOf(e)] || s.isSame(s.signalOf(e), signal) }

	for node := range ast.Preorder(code) {
		for variable, value := range s.assigned(node) {
			futures[variable] = futures[variable] || isFuture(value)
		}

		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		if isFuture(s.receiverOf(call, "Future.Await")) {
			return true
		}
		if s.callsOneOf(call, "Select", "Any", "All") && slices.ContainsFunc(call.Args, isFuture) {
			return true
		}
		if body := s.bodyOf(s.callee(call)); body != nil && !seen[body] && s.awaitsSignal(body, signal, seen) {
			return true
		}
	}
	return false
}

// isSame reports whether two expressions name the same variable, field or element. Either may be nil.
func (s *survey) isSame(a, b ast.Expr) bool {
	switch a := ast.Unparen(a).(type) {
	case *ast.Ident:
		b, ok := ast.Unparen(b).(*ast.Ident)
		return ok && s.isSameName(a, b)
	case *ast.SelectorExpr:
		b, ok := ast.Unparen(b).(*ast.SelectorExpr)
		return ok && s.isSameName(a.Sel, b.Sel) && s.isSame(a.X, b.X)
	case *ast.IndexExpr:
		b, ok := ast.Unparen(b).(*ast.IndexExpr)
		return ok && s.isSame(a.X, b.X) && s.isSame(a.Index, b.Index)
	case *ast.BasicLit:
		b, ok := ast.Unparen(b).(*ast.BasicLit)
		return ok && a.Value == b.Value
	}
	return false
}

func (s *survey) isSameName(a, b *ast.Ident) bool {
	first, second := s.variableOf(a), s.variableOf(b)

	// Each file has its own name for an imported package.
	_, firstIsPackage := first.(*types.PkgName)
	_, secondIsPackage := second.(*types.PkgName)
	return first == second || (firstIsPackage && secondIsPackage)
}
