package topic

import (
	"strings"
	"testing"
)

// A stored subscription may be older than the prefixes.
func TestEachDeliveryChecksItsURL(t *testing.T) {
	if err := New(Config{}).post(t.Context(), &Event{URL: "http://127.0.0.1:1"}); err == nil || !strings.Contains(err.Error(), "--allow-url") {
		t.Errorf("got %v, want an error that names --allow-url", err)
	}
}
