package doctest

import (
	"regexp"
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
	// noUsePattern matches headings, code, and "turn" in its ordinary meanings.
	noUsePattern = regexp.MustCompile("(?m)^#.*|`[^`]*`|" + `take\s+turns|turns?\s+(?:on|off|the|this|it|a|TLS)\b`)
)

// TestHowToPagesLinkPrivateWordsAtTheirFirstUse looks for each private word in the text
// before the page's link to its entry in the glossary.
func TestHowToPagesLinkPrivateWordsAtTheirFirstUse(t *testing.T) {
	linked := map[string]bool{}
	for document, text := range markdown(t) {
		if !strings.HasPrefix(document, "docs/guide/how-to/") {
			continue
		}
		text = noUsePattern.ReplaceAllString(strings.ReplaceAll(prose(document, text), "```", ""), "")
		for anchor, forms := range privateWords {
			before, _, found := strings.Cut(text, "](../../glossary.md#"+anchor+")")
			if found {
				linked[anchor], before = true, before[:strings.LastIndex(before, "[")]
			}
			word := regexp.MustCompile(`\b(?:` + forms + `)\b`).FindString(wholeLinkPattern.ReplaceAllString(before, ""))
			if word != "" {
				t.Errorf("%s: the first use of %q is no link to ../../glossary.md#%s", document, word, anchor)
			}
		}
	}
	for anchor := range privateWords {
		if !linked[anchor] {
			t.Errorf("no page links to glossary.md#%s: remove the word from privateWords", anchor)
		}
	}
}
