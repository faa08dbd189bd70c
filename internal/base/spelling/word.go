package spelling

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// variants has other spellings of words.
var variants = map[string]string{"canceled": "cancelled", "warning": "warn"}

// Fold returns a text in lower case, without the white space around it.
func Fold(text string) string { return strings.ToLower(strings.TrimSpace(text)) }

// Word returns the known word, such as the name of a state, that a text spells. Known words are in lower case.
func Word(text string, known ...string) (string, error) {
	text = Fold(text)
	for _, word := range known {
		if text == word || text == word+"s" || variants[text] == word {
			return word, nil
		}
	}
	return "", fmt.Errorf("want one of %s%s", strings.Join(known, ", "), Suggest(text, known))
}

// Bool parses true, false, their first letters, 1 or 0.
func Bool(text string) (bool, error) {
	value, err := strconv.ParseBool(Fold(text))
	if err != nil {
		return false, errors.New("want true or false")
	}
	return value, nil
}
