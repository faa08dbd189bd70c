package scan

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// causeBytesMax is the length of the beginning of a message that determines its cause.
const causeBytesMax = 512

// CauseOf returns the cause of a failure. It depends on the first line of the message, without
// the key of the instance, quoted texts, words with digits, and the part of a word after a slash.
func CauseOf(condition msg.Condition, at msg.Ref, handler string, err *msg.Error) msg.Cause {
	h := hash(14695981039346656037).add(condition.String()).add(at.Kind).add(handler)
	if err == nil { // of a tombstone
		return msg.Cause(h | 1)
	}
	if h = h.add(err.Code); msg.HasFailedAgain(err) {
		h = h.add("again")
	}
	text, _, _ := strings.Cut(err.Message[:min(len(err.Message), causeBytesMax)], "\n")
	if wordLength(at.Key) < len(at.Key) {
		text = strings.ReplaceAll(text, at.Key, "")
	}
	for text != "" {
		word := text[:wordLength(text)]
		switch {
		case text[0] == '"':
			_, text, _ = strings.Cut(text[1:], `"`)
		case word == "":
			text = text[1:]
		default:
			text = text[len(word):]
			word = strings.TrimRight(word, ".")
			if name, _, _ := strings.Cut(word, "/"); word != at.Key && !strings.ContainsFunc(name, isDigit) {
				h = h.add(name)
			}
		}
	}
	return msg.Cause(h | 1) // never 0
}

// IsExpected reports whether the error of a failed run has one of the expected codes or that of a debounce, and no
// compensation or clean-up has failed after it. Runs with one cause have one answer.
func IsExpected(codes []string, err *msg.Error) bool {
	return err != nil && (slices.Contains(codes, err.Code) || err.Code == msg.CodeSuperseded) && !msg.HasFailedAgain(err)
}

func isDigit(r rune) bool { return '0' <= r && r <= '9' }

// wordLength returns the length of the word with which a text begins.
func wordLength(text string) int {
	for n := range len(text) {
		switch text[n] {
		case ' ', '\t', '"', '\'', ':', ';', ',', '=', '(', ')', '[', ']', '{', '}':
			return n
		}
	}
	return len(text)
}

// hash is FNV-1a. All nodes compute the same causes, also after a restart.
type hash uint64

func (h hash) add(word string) hash {
	const prime = 1099511628211
	for n := range len(word) {
		h = (h ^ hash(word[n])) * prime
	}
	return (h ^ 0xff) * prime
}
