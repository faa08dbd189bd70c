package archtest

import (
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// wordingFile has the errors whose words decide something, with their predicates.
const wordingFile = "internal/msg/error_wording.go"

// sentenceReaders has the other files that may search the message of an error, with the reason.
var sentenceReaders = map[string]string{
	"internal/msg/error_private.go":   "finds the quoted parts of errors that have no record of them",
	"internal/msg/error_guess.go":     "guesses the facts that journals of earlier releases lack",
	"internal/engine/scan/cause.go":   "hashes any text, to group failures",
	"internal/cli/cli.go":             "advises on a text of package tls",
	"internal/cli/output.go":          "advises on a text of package http, and rewords one for the terminal",
	"internal/cli/explain.go":         "rewords parameters as flags, and suggests names; it decides no result",
	"internal/msg/rollout/rollout.go": "knows the refusals of earlier releases, which have no code of their own",
	"server/stop_activities.go":       "only the text survives each way in which an activity can wrap an error",
}

// searches matches the functions of strings and the methods of regexp that look for something in a text.
var searches = regexp.MustCompile(`^(Contains|HasPrefix|HasSuffix|Cut|Index|LastIndex|TrimPrefix|TrimSuffix|EqualFold|Count|Split|MatchString|Find\w*String)`)

// isMessage reports whether an expression is a field Message, or a part of it.
func isMessage(e ast.Expr) bool {
	if part, ok := e.(*ast.SliceExpr); ok {
		e = part.X
	}
	field, ok := e.(*ast.SelectorExpr)
	return ok && field.Sel.Name == "Message"
}

func isWords(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && strings.Contains(literal.Value, " ")
}

// messageSearches returns the places in production code that search a message, or compare it with words, by file.
func messageSearches(m *module) map[string][]string {
	found := map[string][]string{}
	for _, s := range m.production() {
		if isTestPackage(s.dir) || s.path == wordingFile {
			continue
		}
		for n := range ast.Preorder(s.file) {
			reads := false
			switch n := n.(type) {
			case *ast.CallExpr:
				called, ok := n.Fun.(*ast.SelectorExpr)
				reads = ok && searches.MatchString(called.Sel.Name) && len(n.Args) > 0 && isMessage(n.Args[0])
			case *ast.BinaryExpr:
				reads = (n.Op == token.EQL || n.Op == token.NEQ) && isMessage(n.X) && isWords(n.Y)
			}
			if reads {
				found[s.path] = append(found[s.path], m.at(n.Pos()))
			}
		}
	}
	return found
}

func TestCodesDecideAndNotSentences(t *testing.T) {
	for file, places := range messageSearches(thisModule(t)) {
		if sentenceReaders[file] == "" {
			t.Errorf("%v: searches the message of an error, so a rewording changes a result: add a code to Error.Also, or a predicate to %s", places, wordingFile)
		}
	}
}

func TestANewSearchInAMessageIsNoticed(t *testing.T) {
	m, err := newModule(map[string]string{
		"a/prefix.go": `package a; var _ = strings.HasPrefix(err.Message, "no")`,
		"a/equal.go":  `package a; var _ = err.Message == "no such run"`,
		"a/regexp.go": `package a; var _ = name.FindStringSubmatch(err.Message[:9])`,
		"a/code.go":   `package a; var _ = err.Has(code) && err.Message != "" && strings.HasPrefix(t.Message.Handler, "x")`,
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Sorted(maps.Keys(messageSearches(m))); !slices.Equal(got, []string{"a/equal.go", "a/prefix.go", "a/regexp.go"}) {
		t.Errorf("got %v, want all files but code.go", got)
	}
}
