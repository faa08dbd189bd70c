//go:build integration

package postgres

import (
	"regexp"
	"strings"
	"testing"
)

// TestAppendUsesTheIndexOfASmallTable: a session keeps its plan while the table grows, so each
// append would read all frames.
func TestAppendUsesTheIndexOfASmallTable(t *testing.T) {
	w := own(t, newURL(t))
	must(t, w.append(1))
	w.run(t, `ANALYZE frame`)
	for name, sql := range map[string]string{"one": insertSQL, "several": insertAllSQL, "again": resolveAllSQL} {
		s := w.cluster.writers.idle[0]
		_, err := s.Prepare(t.Context(), name, sql)
		must(t, err)
		var plan string
		must(t, s.QueryRow(t.Context(), `EXPLAIN (FORMAT YAML) EXECUTE `+name+`(NULL`+strings.Repeat(", NULL", 8)+`)`).Scan(&plan))
		if !regexp.MustCompile(`Index Cond: .*grp = .* AND \(number = `).MatchString(plan) {
			t.Errorf("%s: got a plan without the index of frames:\n%s", name, plan)
		}
	}
}
