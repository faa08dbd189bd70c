//go:build integration

package karcli_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
)

func TestErrorsAreShortAndDriveNoTerminal(t *testing.T) {
	huge := strings.Repeat("x\x1b[2J\u202e", 4000)
	for _, line := range [][]string{{huge}, {"get", "-" + huge}, {"get", "-app", "a/" + huge}} {
		code, _, text := runKAR(t.Context(), "", line...)
		if first, _, _ := strings.Cut(text, "\n"); code != 2 || len(first) > excerpt.BytesMax || strings.ContainsAny(text, "\x1b\u202e") {
			t.Errorf("%.20q: got %d and %d bytes: %.200q", line, code, len(text), text)
		}
	}
}
