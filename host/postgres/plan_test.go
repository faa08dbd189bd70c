package postgres

import (
	"strings"
	"testing"
)

// TestAppendUsesTheIndexOfASmallTable: a session keeps its plan while the table grows, so each
// append would read all frames.
func TestAppendUsesTheIndexOfASmallTable(t *testing.T) {
	w := own(t, newURL(t))
	must(t, w.append(1))
	w.run(t, `ANALYZE frame`)
	var plan string
	none := []byte{}
	must(t, w.group().writer.QueryRow(t.Context(), `EXPLAIN (FORMAT YAML) `+insertSQL, 0, 2, 1, 2, 1, none, none, none, none).Scan(&plan))
	if !strings.Contains(plan, "frame_pkey") {
		t.Errorf("got a plan without the index of frames:\n%s", plan)
	}
}
