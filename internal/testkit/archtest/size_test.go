package archtest

import (
	"fmt"
	"go/ast"
)

// The limits are much higher than usual: most functions have ten lines.
const (
	functionLinesMax = 70
	fileLinesMax     = 1_000
)

func sizeRules() []rule {
	return []rule{{
		name: "functions have at most 70 lines",
		reason: "a function that does not fit on a screen is hard to understand; divide it at an idea, " +
			"not at line 70",
		check: checkFunctionLines,
	}, {
		name:   "files have at most 1,000 lines",
		reason: "a file that has grown too long attracts everything that is added later",
		check:  checkFileLines,
	}}
}

func (m *module) lineSpan(n ast.Node) int {
	return m.fset.Position(n.End()).Line - m.fset.Position(n.Pos()).Line + 1
}

func checkFunctionLines(m *module) (found []violation) {
	for _, s := range m.sources {
		if s.generated {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			var name string
			switch f := n.(type) {
			case *ast.FuncDecl:
				name = f.Name.Name
			case *ast.FuncLit:
				name = "a function literal"
			default:
				return true
			}
			if lines := m.lineSpan(n); lines > functionLinesMax {
				found = append(found, violation{m.at(n.Pos()), fmt.Sprintf("%s has %d lines, want at most %d", name, lines, functionLinesMax)})
			}
			return true
		})
	}
	return found
}

func checkFileLines(m *module) (found []violation) {
	for _, s := range m.production() {
		if lines := s.lines(); lines > fileLinesMax && !s.generated {
			found = append(found, violation{s.path, fmt.Sprintf("has %d lines, want at most %d", lines, fileLinesMax)})
		}
	}
	return found
}
