package query

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// textBytesMax limits a query. People and programs write far shorter ones.
const textBytesMax = 64 << 10

// token matches a comment, a string, a quoted name, a parameter, a word or one character, as SQLite divides
// them. A doubled quote ends one token and begins the next.
var token = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?(?:\*/|$)|'[^']*'|"[^"]*"|` + "`[^`]*`" + `|\[[^\]]*\]|\?\d*|:?\w+|\S`)

// otherStatements has the first words of SQLite's statements that may change something.
var otherStatements = strings.Fields("ALTER ANALYZE ATTACH BEGIN COMMIT CREATE DELETE DETACH DROP END INSERT PRAGMA REINDEX RELEASE REPLACE ROLLBACK SAVEPOINT UPDATE VACUUM")

// oneSelect returns a query without the semicolon and the comments at its end, and the values of its
// parameters. It refuses a text that could leave the parentheses of a subquery, because the driver runs
// all statements of a text, and a PRAGMA has effects when it is compiled.
func oneSelect(text string, parameters map[string]json.RawMessage) (string, []any, error) {
	if len(text) > textBytesMax || strings.ContainsRune(text, 0) {
		return "", nil, fmt.Errorf("want at most %d bytes, and no zero byte", textBytesMax)
	}
	var bound strings.Builder // the text up to copied
	b := bindings{given: parameters, numbers: map[string]int{}}
	copied, end, depth, ended := 0, 0, 0, false
	for _, at := range token.FindAllStringIndex(text, -1) {
		switch word := strings.ToUpper(text[at[0]:at[1]]); {
		case strings.HasPrefix(word, "--") || strings.HasPrefix(word, "/*"):
			continue
		case word == ";":
			ended = true
			continue
		case ended:
			return "", nil, errors.New("want one statement")
		case end == 0 && slices.Contains(otherStatements, word):
			return "", nil, fmt.Errorf("queries are read-only: want SELECT, not %s", word)
		case end == 0 && word != "SELECT" && word != "WITH" && word != "VALUES":
			return "", nil, fmt.Errorf("syntax error: want SELECT, not %.20s", word)
		case isParameter(word):
			number, err := b.bind(text[at[0]:at[1]])
			if err != nil {
				return "", nil, err
			}
			bound.WriteString(text[copied:at[0]] + number)
			copied = at[1]
		case len(word) == 1 && strings.Contains("$@:#", word): // their names can contain quotes
			return "", nil, fmt.Errorf("%s begins a parameter: write it as ?, ?1 or :NAME", word)
		case len(word) == 1 && strings.Contains("'\"`[", word), word == ")" && depth == 0:
			return "", nil, fmt.Errorf("unmatched %s", word)
		case word == "(":
			depth++
		case word == ")":
			depth--
		}
		end = at[1]
	}
	if end == 0 {
		return "", nil, errors.New("the query is empty")
	}
	return bound.String() + text[copied:end], b.values, b.checkUse()
}
