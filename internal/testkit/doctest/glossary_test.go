//go:build integration

package doctest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// privateWords has the forms of each word that a newcomer cannot guess, by its anchor in the
// glossary. Words that Kafka or PostgreSQL use too, such as partition, cannot be found by a pattern.
var privateWords = map[string]string{
	"affinity":    `[Aa]ffinit(?:y|ies)`,
	"beat":        `beats?`,
	"binding":     `(?:a|missing) binding`,
	"dead-letter": `[Dd]ead\s+letters?`,
	"demand":      `demand`,
	"frame":       `frames?`,
	"incarnation": `incarnations?`,
	"journal":     `journals?`,
	"lease":       `leases?`,
	"log-group":   `[Ll]og\s+groups?`,
	"parked":      `[Pp]arked|parks`,
	"permit":      `permits?`,
	"report":      `(?:whose|its|worker's)\s+report`,
	"ticket":      `tickets?`,
	"turn":        `[Tt]urns?`,
}

var (
	wholeLinkPattern = regexp.MustCompile(`\[[^\]]*\]\([^)\s]+\)`)
	// noUsePattern matches headings, code, and private words in their ordinary meanings.
	noUsePattern = regexp.MustCompile("(?m)^#.*|`[^`]*`|" +
		`(?:takes?|taking|in)\s+turns?|[Tt]urns?\s+(?:on|off|into|the|this|that|it|them|a|an|TLS)\b|on\s+demand`)
)

// unexplained returns the private words that a page uses before it introduces them. A page
// introduces a word with a link to the glossary, or in italics where it explains the word.
func unexplained(text string) (words []string) {
	text = noUsePattern.ReplaceAllString(text, "")
	for anchor, forms := range privateWords {
		introduction := regexp.MustCompile(`\[[^\]]*\]\((?:\.\./)+glossary\.md#` + anchor + `\)|(?:^|[^*])\*(?:` + forms + `)\*`)
		before := wholeLinkPattern.ReplaceAllString(introduction.Split(text, 2)[0], "")
		if word := regexp.MustCompile(`\b(?:` + forms + `)\b`).FindString(before); word != "" {
			words = append(words, word)
		}
	}
	return words
}

func TestTeachingPagesExplainPrivateWordsAtTheirFirstUse(t *testing.T) {
	directories := []string{"docs/guide/manual", "docs/guide/how-to", "docs/services"}
	for document, text := range markdown(t) {
		if !slices.Contains(directories, path.Dir(document)) {
			continue
		}
		for _, word := range unexplained(strings.ReplaceAll(prose(document, text), "```", "")) {
			t.Errorf("%s: explain %q at its first use and put it in italics, or link it to the glossary", document, word)
		}
	}
}

func TestAnUnexplainedWordIsFound(t *testing.T) {
	for text, want := range map[string]string{
		"It waits for a permit.":                             "permit",
		"It needs a permit. A *permit* lets it run.":         "permit",
		"It needs a **permit**.":                             "permit",
		"A *permit* lets it run. It keeps the permit.":       "",
		"A [permit](../../glossary.md#permit). Two permits.": "",
		"Keys take turns, and nodes start on demand.":        "",
	} {
		if got := strings.Join(unexplained(text), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
