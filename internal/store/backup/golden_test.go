package backup

import (
	"encoding/json"
	"os"
	"testing"
)

// The golden file has the objects of an archive in base64. It never changes.
func TestArchiveOfFormatOneIsRestored(t *testing.T) {
	t.Parallel()
	store, from := newMemory()
	check(json.Unmarshal(must(os.ReadFile("testdata/format-1.json")), &store.objects))
	wantRestored(t, from, must(List(t.Context(), from, new(Verification))).Periods[0].Until, 14)
}
