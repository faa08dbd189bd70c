package vet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// immediate are methods and functions that take the context and do not wait.
var immediate = []string{
	"Answer", "Buffered", "Cleanup", "Go", "Header", "ID", "Info", "Log", "NewID", "NewPromise", "Now", "OnFailure",
	"Patch", "Publish", "Rand", "Receive", "Reply", "Send", "Start", "Timer", "UnlessReplaying",
}

// threads notes a thread that a function locks and keeps locked during a wait, or
// after its return.
func (w *walker) threads(function ast.Node) {
	var locks, unlocks, waits []token.Pos
	deferred := map[*ast.CallExpr]bool{}
	released := false
	within(function, func(n ast.Node) {
		switch n := n.(type) {
		case *ast.DeferStmt:
			deferred[n.Call] = true
			released = released || is(w.callee(n.Call), "runtime", "UnlockOSThread")
		case *ast.CallExpr:
			switch f := w.callee(n); {
			case is(f, "runtime", "LockOSThread"):
				locks = append(locks, n.Pos())
			case deferred[n]:
			case is(f, "runtime", "UnlockOSThread"):
				unlocks = append(unlocks, n.Pos())
			case f != nil && w.givesContext(n) && !slices.Contains(immediate, f.Name()):
				waits = append(waits, n.Pos())
			}
		}
	})
	for _, at := range locks {
		until := function.End()
		for _, unlock := range unlocks {
			if unlock > at {
				until = min(until, unlock)
			}
		}
		waited := slices.ContainsFunc(waits, func(p token.Pos) bool { return at < p && p < until })
		if waited || until == function.End() && !released {
			w.note(at, thread, "runtime.LockOSThread")
		}
	}
}

// builtin returns the name of the builtin function that an expression calls.
func (s *survey) builtin(e ast.Expr) string {
	c, ok := ast.Unparen(e).(*ast.CallExpr)
	if !ok {
		return ""
	}
	name := calledName(c)
	if name == nil {
		return ""
	}
	if b, ok := s.pass.TypesInfo.Uses[name].(*types.Builtin); ok {
		return b.Name()
	}
	return ""
}

// within calls look for each node in the body of a function, in order, without the
// function literals in it.
func within(function ast.Node, look func(ast.Node)) {
	ast.Inspect(function, func(n ast.Node) bool {
		if _, literal := n.(*ast.FuncLit); literal {
			return false
		}
		if n != nil {
			look(n)
		}
		return true
	})
}
