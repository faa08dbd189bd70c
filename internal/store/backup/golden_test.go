package backup

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

// archiveOfFormatOne returns an archive with checkpoints, and its last moment. Its last number is 14. The golden file
// has the objects in base64. It never changes.
func archiveOfFormatOne(t *testing.T) (Location, time.Time) {
	store, from := newMemory()
	check(json.Unmarshal(must(os.ReadFile("testdata/format-1.json")), &store.objects))
	return from, must(List(t.Context(), from, new(Verification))).Periods[0].Until
}

// dataWithCheckpoints returns a directory that a node has yet to convert. Its last number is 14.
func dataWithCheckpoints(t *testing.T) string {
	from, until := archiveOfFormatOne(t)
	dir := must(restore(t, from, until))

	data := must(openData(dir))
	defer data.Close()
	if list := must(data.Snapshots().Current()); len(list) != 2 {
		t.Fatalf("the restore has written the checkpoints %+v, want two", list)
	}
	return dir
}

func TestArchiveOfFormatOneIsRestored(t *testing.T) {
	t.Parallel()
	from, until := archiveOfFormatOne(t)
	wantRestored(t, from, until, 14)
}
