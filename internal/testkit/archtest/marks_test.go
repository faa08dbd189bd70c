package archtest

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// marksCodec is the only file that knows the bytes of marks.
const marksCodec = "internal/msg/marks_codec.go"

var (
	markName = regexp.MustCompile(`^:[a-z][a-z-]*$`)
	// metricSuffixes end the names of two metrics of KAR, and are no headers.
	metricSuffixes = []string{":activate", ":deactivate"}
)

func TestOnlyTheCodecSpellsTheHeaderOfAMark(t *testing.T) {
	m := thisModule(t)
	inCodec := 0
	for _, s := range m.production() {
		ast.Inspect(s.file, func(n ast.Node) bool {
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				return true
			}

			text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
			switch {
			case !markName.MatchString(text), slices.Contains(metricSuffixes, text):
			case s.path == marksCodec:
				inCodec++
			default:
				t.Errorf("%s: %q hides a fact from the compiler: give it a typed field, such as one of msg.Marks", m.at(n.Pos()), text)
			}
			return true
		})
	}

	if inCodec == 0 {
		t.Errorf("found no name in %s, so the search is broken", marksCodec)
	}
}
