package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// checkTimeSums finds conversions to msg.Time that are added or subtracted, or that are made from
// UnixNano.
func checkTimeSums(m *module) (found []violation) {
	for _, s := range m.production() {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if addsTime(n) {
				found = append(found, violation{m.at(n.Pos()), "adds a converted duration: use Time.Add"})
			}
			if isTimeConversion(n) && strings.HasSuffix(types.ExprString(n.(ast.Expr)), ".UnixNano())") {
				found = append(found, violation{m.at(n.Pos()), "converts nanoseconds: use msg.TimeOf"})
			}
			return true
		})
	}
	return found
}

func addsTime(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		_, literal := n.X.(*ast.BasicLit)
		return (n.Op == token.ADD || n.Op == token.SUB) && !literal && (isTimeConversion(n.X) || isTimeConversion(n.Y))
	case *ast.AssignStmt:
		return (n.Tok == token.ADD_ASSIGN || n.Tok == token.SUB_ASSIGN) && isTimeConversion(n.Rhs[0])
	}
	return false
}

func isTimeConversion(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == "msg.Time"
}
