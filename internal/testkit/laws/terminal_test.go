package laws

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/holdfast-io/holdfast/internal/base/terminal"
)

// written returns the output for a text that arrives in pieces of a size.
func written(text string, size int) string {
	var out strings.Builder
	for w := terminal.NewWriter(&out); text != ""; text = text[min(size, len(text)):] {
		_, _ = io.WriteString(w, text[:min(size, len(text))])
	}
	return out.String()
}

func TestControlsAreShownAsText(t *testing.T) {
	for text, want := range map[string]string{
		"no\x1b[2J\x1b]0;title\a\rall is well": `no\u001b[2J\u001b]0;title\u0007\u000dall is well`,
		"\u009b\x7f\u202e\u2066\u061c\b":       `\u009b\u007f\u202e\u2066\u061c\u0008`,
		"a\x9bb":                               `a\ufffdb`,
		"a\tGrüße 👩\u200d💻 שלום\n":             "a\tGrüße 👩\u200d💻 שלום\n",
	} {
		for _, size := range []int{1, 2, 100} {
			if got := written(text, size); got != want {
				t.Errorf("%q in pieces of %d: got %q, want %q", text, size, got, want)
			}
		}
	}
	if got := written("a\r\nb", 100); got != "a\r\nb" {
		t.Errorf("got %q, want CRLF unchanged", got)
	}
}

func TestJSONKeepsItsValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.StringOf(rapid.OneOf(rapid.Rune(), rapid.SampledFrom([]rune("\\\"\x1b\x7f\u009b\u202e\r")))).Draw(t, "value")
		text, _ := json.Marshal(want)
		out := written(string(text), rapid.IntRange(1, 9).Draw(t, "size"))
		var got string
		if err := json.Unmarshal([]byte(out), &got); err != nil || got != want {
			t.Fatalf("got %q, %v, want %q", got, err, want)
		}
		if strings.ContainsFunc(out, terminal.IsControl) || !utf8.ValidString(out) || written(out, 100) != out {
			t.Fatalf("got %q, want it to need no escape", out)
		}
	})
}

func TestRawLeadsBelowAllWriters(t *testing.T) {
	var out bytes.Buffer
	if w := terminal.NewWriter(terminal.NewWriter(&out)); terminal.Raw(w) != &out || terminal.Is(w) {
		t.Errorf("got %T, want the buffer, which is no terminal", terminal.Raw(w))
	}
}
