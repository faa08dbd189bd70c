package holdfasttest_test

import (
	"strings"
	"testing"
)

// This file has the fixtures that the plain tests share with those behind the tag integration.

// wants checks that a text contains parts.
func wants(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}
