package vet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// This file finds code that takes a future for a wait or for a channel.

const (
	unusedWhenText    = "When only returns a future, and does not wait: call Await on it"
	unusedReceiveText = "Receive only returns a future, and neither waits nor takes anything: call Await on it"
	unusedStartText   = "an activity whose future is dropped is stopped when the run ends, and may never begin: await it, or use Send"
	lostSignalText    = "Ready takes a signal or request, which is lost because the body awaits another Receive: " +
		"keep the future in a variable, and await that"
)

// misusedFutures reports the futures of When, Receive and activities that code drops.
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
	switch call, ok := ast.Unparen(e).(*ast.CallExpr); {
	case !ok:
	case s.callsOneOf(call, "When"):
		return unusedWhenText
	case s.callsOneOf(call, "Activity.Start"):
		return unusedStartText
	case s.signalOf(e) != nil:
		return unusedReceiveText
	}
	return ""
}

// lostSignal returns the finding for a condition that takes a signal in order to look at it, or "". The condition may be nil.
func (s *survey) lostSignal(condition ast.Expr, body *ast.BlockStmt) string {
	signal := s.signalOf(s.receiverOf(condition, "Future.Ready"))
	if signal == nil {
		return ""
	}
	search := &signalSearch{survey: s, signal: signal, seen: map[ast.Node]bool{}}
	if search.usesValue(body, true) && !s.isChangedByLiteral(signal) {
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

// signalSearch looks for code that wants the value of a signal which a condition has just discarded.
type signalSearch struct {
	*survey
	signal ast.Expr
	seen   map[ast.Node]bool // the bodies of functions
	isOver bool              // later code waits for another signal on purpose, or may do so
}

// usesValue reports whether code uses the value of a new future of the signal: itself, or through a function of the
// package. Code that only waits for a second signal, as for a resume or in a debounce, loses nothing that it wants.
func (x *signalSearch) usesValue(code ast.Node, isResultUsed bool) bool {
	futures := map[types.Object]bool{} // the variables that the code has given such a future so far
	isFuture := func(e ast.Expr) bool { return futures[x.variableOf(e)] || x.isSame(x.signalOf(e), x.signal) }
	dropped := map[ast.Expr]bool{}

	for node := range ast.Preorder(code) {
		x.isOver = x.isOver || x.changes(node, x.signal)
		if x.isOver {
			return false
		}
		for variable, value := range x.assigned(node) {
			futures[variable] = isFuture(value)
		}
		dropped[droppedBy(node, isResultUsed)] = true

		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		awaitsOne := isFuture(x.receiverOf(call, "Future.Await"))
		awaitsMany := x.callsOneOf(call, "Any", "All") && slices.ContainsFunc(call.Args, isFuture)
		if (awaitsOne || awaitsMany) && !dropped[call] {
			return true
		}

		// Code that discards further signals wants only a new one.
		x.isOver = x.isSame(x.signalOf(x.receiverOf(call, "Future.Ready")), x.signal)

		// A recursive call is the next round, and has its own variables.
		if body := x.bodyOf(x.callee(call)); body != nil && !x.seen[body] && !encloses(body, x.signal.Pos()) {
			x.seen[body] = true
			if x.usesValue(body, !dropped[call]) {
				return true
			}
		}
	}
	return false
}

// droppedBy returns the expression whose first value a statement discards, or nil.
func droppedBy(node ast.Node, isResultUsed bool) ast.Expr {
	switch node := node.(type) {
	case *ast.ExprStmt:
		return ast.Unparen(node.X)
	case *ast.AssignStmt:
		if isBlank(node.Lhs[0]) {
			return ast.Unparen(node.Rhs[0])
		}
	case *ast.ValueSpec:
		if isBlank(node.Names[0]) && len(node.Values) > 0 {
			return ast.Unparen(node.Values[0])
		}
	case *ast.ReturnStmt:
		if !isResultUsed && len(node.Results) > 0 {
			return ast.Unparen(node.Results[0])
		}
	}
	return nil
}

func isBlank(e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && name.Name == "_"
}

// changes reports whether a node writes, or takes the address of, a variable or field that an expression mentions.
func (s *survey) changes(node ast.Node, e ast.Expr) bool {
	targets := s.targetsOf(node)
	if address, ok := node.(*ast.UnaryExpr); ok && address.Op == token.AND {
		targets = []ast.Expr{address.X}
	}
	return slices.ContainsFunc(targets, func(target ast.Expr) bool { return s.mentionsVariable(e, s.holderOf(target)) })
}

// holderOf returns the last variable or field that the target of an assignment names: b in a.b[i].
func (s *survey) holderOf(target ast.Expr) types.Object {
	switch target := ast.Unparen(target).(type) {
	case *ast.IndexExpr:
		return s.holderOf(target.X)
	case *ast.StarExpr:
		return s.holderOf(target.X)
	}
	return s.variableOf(target)
}

func (s *survey) mentionsVariable(e ast.Expr, variable types.Object) bool {
	for node := range ast.Preorder(e) {
		if name, ok := node.(*ast.Ident); ok && variable != nil && s.variableOf(name) == variable {
			return true
		}
	}
	return false
}

// isChangedByLiteral reports whether a function literal beside an expression changes it. Calls of literals are not
// followed, so that may happen at any time.
func (s *survey) isChangedByLiteral(e ast.Expr) bool {
	for node := range s.nodes() {
		literal, ok := node.(*ast.FuncLit)
		if !ok || encloses(literal, e.Pos()) {
			continue
		}
		for inner := range ast.Preorder(literal) {
			if s.changes(inner, e) {
				return true
			}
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
