package query

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// textBytesMax limits a query. People and programs write far shorter ones.
const textBytesMax = 64 << 10

// token matches a comment, a string, a quoted name, a word or one character, as SQLite divides
// them. A doubled quote ends one token and begins the next.
var token = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?(?:\*/|$)|'[^']*'|"[^"]*"|` + "`[^`]*`" + `|\[[^\]]*\]|\w+|\S`)

// oneSelect returns a query without the semicolon and the comments at its end. It refuses a text
// that could leave the parentheses of a subquery, because the driver runs all statements of a
// text, and a PRAGMA has effects when it is compiled.
func oneSelect(text string) (string, error) {
	if len(text) > textBytesMax || strings.ContainsRune(text, 0) {
		return "", fmt.Errorf("want at most %d bytes, and no zero byte", textBytesMax)
	}
	end, depth, ended := 0, 0, false
	for _, at := range token.FindAllStringIndex(text, -1) {
		switch word := strings.ToUpper(text[at[0]:at[1]]); {
		case strings.HasPrefix(word, "--") || strings.HasPrefix(word, "/*"):
			continue
		case word == ";":
			ended = true
			continue
		case ended:
			return "", errors.New("want one statement")
		case end == 0 && word != "SELECT" && word != "WITH" && word != "VALUES":
			return "", fmt.Errorf("queries are read-only: want SELECT, not %.20s", word)
		case len(word) == 1 && strings.Contains("?$@:#", word): // their names can contain quotes
			return "", fmt.Errorf("%s begins a parameter: write the value into the query", word)
		case len(word) == 1 && strings.Contains("'\"`[", word), word == ")" && depth == 0:
			return "", fmt.Errorf("unmatched %s", word)
		case word == "(":
			depth++
		case word == ")":
			depth--
		}
		end = at[1]
	}
	if end == 0 {
		return "", errors.New("the query is empty")
	}
	return text[:end], nil
}
