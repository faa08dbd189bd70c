package excerpt

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestLongTextKeepsItsEnds(t *testing.T) {
	if text := strings.Repeat("a", BytesMax); Of(text) != text {
		t.Errorf("got %q, want a text within the bound unchanged", Of(text))
	}
	got := Of("the key " + strings.Repeat("😀a", 200_000) + ": use another")
	if len(got) > 1000 || !utf8.ValidString(got) || !strings.HasPrefix(got, "the key 😀") || !strings.HasSuffix(got, ": use another") ||
		!strings.Contains(got, "(999224 more bytes)") {
		t.Errorf("got %q, want both ends, and the number of bytes between them", got)
	}
}
