package msg

import (
	"strings"
	"testing"
)

func TestPlaceHasTheRulesOfAName(t *testing.T) {
	for name, valid := range map[string]bool{
		"builders": true, "builders/a": true, "builders/node-7.eu_west": true, "b/" + strings.Repeat("x", 126): true,
		"": false, "builders/": false, "/a": false, "builders/a/b": false, "builders/..": false, "builders/a b": false,
		"b/" + strings.Repeat("x", 127): false,
	} {
		if err := ValidPool(name); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid: %v", name, err, valid)
		}
	}
}
