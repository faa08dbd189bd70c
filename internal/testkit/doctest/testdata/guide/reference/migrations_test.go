package shop

import (
	"encoding/json"
	"testing"

	"snippets/check"
)

// The version after the page's keeps toCents, which then gets the entries of both earlier ones.
func TestPricesSurviveTheNextVersion(t *testing.T) {
	var cents int64
	for version, stored := range []string{`{"Count":1,"Euros":3}`, `{"Count":2,"Cents":450}`} {
		entry, err := lineOptions.MigrateEntry(version, "Lines", []byte(stored))
		check.NoError(t, err)
		encoded, err := json.Marshal(entry)
		check.NoError(t, err)

		var line Line
		check.NoError(t, json.Unmarshal(encoded, &line))
		cents += line.Count * line.Cents
	}
	if cents != 1200 {
		t.Errorf("got %d cents, want 1200", cents)
	}
}
