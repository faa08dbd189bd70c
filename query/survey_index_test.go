package query_test

import (
	"fmt"
	"math"
	"runtime"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/server"
)

// Goal: ranges of keys and the indexes change no result of a query. Method: each query also runs on SQLite's own
// copy of its table.

// addHistory adds 1,500 ended runs, a delayed one, and 300 entities.
func (s *shop) addHistory() *shop {
	var all sync.WaitGroup
	for first := range 50 {
		all.Go(func() {
			c := s.Client().With(s.Context())
			for n := first; n < 1500; n += 50 {
				_, err := order.Submit(c, fmt.Sprintf("o-%04d", n), []string{"fail", "done"}[min(n%15, 1)])
				if err == nil && n < 300 {
					_, err = pay.Call(c, fmt.Sprintf("k%03d", n), 1)
				}
				if err != nil {
					s.Error(err)
				}
			}
		})
	}
	all.Wait()
	ask[any](s, "POST /v1/workflows/order/delayed?delay=3h", `"done"`)
	s.await("[[1506]]", func() any { return s.sql("SELECT count(*) FROM workflows WHERE ended_at IS NOT NULL") })
	return s
}

func TestIndexAndRangesChangeNoResult(t *testing.T) {
	s := start(t, server.Config{DataDir: t.TempDir(), Partitions: 2}).fill().addHistory()
	startOf := func(n int) string {
		return fmt.Sprintf("'%s'", s.sql(fmt.Sprintf("SELECT started_at FROM workflows ORDER BY started_at || '' LIMIT 1 OFFSET %d", n))[2:25])
	}
	for _, c := range [][3]string{
		{"workflows", "id", "WHERE status = 'failed' ORDER BY id"},
		{"workflows", "id, error", "WHERE name = 'order' AND status = 'failed' AND id > 'o-1' ORDER BY id"},
		{"workflows", "id, condition", "WHERE status = 'running' ORDER BY id"},
		{"workflows", "id", "WHERE status = 'scheduled'"},
		{"workflows", "id", "WHERE condition = 'parked'"},
		{"workflows", "id", "WHERE condition = 'sleeping' AND status = 'running'"},
		{"workflows", "count(*)", "WHERE status = 'completed'"},
		{"workflows", "count(*)", "WHERE status = 'parked'"},
		{"workflows", "count(*)", "WHERE status IN ('failed', 'running')"},
		{"workflows", "id", "WHERE started_at >= " + startOf(1450) + " ORDER BY id"},
		{"workflows", "id", "WHERE started_at BETWEEN " + startOf(700) + " AND " + startOf(720) + " ORDER BY id"},
		{"workflows", "id", "WHERE status = 'failed' AND started_at <= " + startOf(100) + " ORDER BY id"},
		{"workflows", "count(*)", "WHERE status = 'completed' AND started_at <= " + startOf(1400)},
		{"workflows", "count(*)", "WHERE started_at < '9999' AND started_at > 'soon' OR started_at > '2020-01'"},
		{"workflows", "started_at", "ORDER BY started_at DESC LIMIT 10"},
		{"workflows", "started_at", "ORDER BY started_at LIMIT 100 OFFSET 1200"},
		{"workflows", "started_at", "WHERE status = 'failed' AND started_at < " + startOf(900) + " ORDER BY started_at DESC LIMIT 30"},
		{"workflows", "started_at", "WHERE name IN ('order', 'hold') ORDER BY started_at LIMIT 20"},
		{"workflows", "started_at", "WHERE input->>'$' = 'fail' ORDER BY started_at DESC LIMIT 5"},
		{"workflows", "id", "ORDER BY started_at DESC, id LIMIT 40"},
		{"workflows", "id, (SELECT started_at FROM workflows o WHERE o.status = w.status ORDER BY started_at DESC LIMIT 1)", "w WHERE id < 'o' ORDER BY id"},
		{"workflows", "id", "WHERE name = 'order' AND id BETWEEN 'o-0995' AND 'o-1005' ORDER BY id"},
		{"entities", "key", "WHERE kind = 'wallet' AND key BETWEEN 'k095' AND 'k105' ORDER BY key"},
		{"entities", "key", "WHERE kind = 'wallet' AND key > 'k295' ORDER BY key"},
		{"entities", "key", "WHERE key < 'k002' AND key > 5 ORDER BY key"},
		{"entities", "key", "WHERE kind = 'wallet' AND key LIKE 'K01%' ORDER BY key"},
		{"entities", "key", "WHERE kind = 'wallet' AND key GLOB 'as*' ORDER BY key"},
		{"entities", "key", "WHERE kind = 'wallet' AND (key <= 'k001' OR key >= 'k299') ORDER BY key"},
		{"entities", "count(*)", "WHERE kind = 'wallet' AND key BETWEEN 'k2' AND 'k1'"},
		{"entities", "count(*)", "a JOIN entities b ON b.kind = a.kind AND b.key > a.key WHERE a.key < 'k010'"},
	} {
		text := fmt.Sprintf("SELECT %s FROM %s %s", c[1], c[0], c[2])
		want := s.sql(fmt.Sprintf("WITH %s AS MATERIALIZED (SELECT * FROM main.%[1]s) %s", c[0], text))
		if got := s.sql(text); got != want || got == "[]" {
			t.Errorf("%s:\ngot  %.300s\nwant %.300s, and some rows", text, got, want)
		}
	}
	s.want(s.sql("SELECT workflow, id FROM promises"), "[[hold h]]")

	// Each row that is read allocates.
	scan := s.allocationsOf("SELECT id FROM workflows WHERE error = 'none'")
	for _, text := range []string{
		"SELECT id FROM workflows WHERE status = 'running'",
		"SELECT id FROM workflows WHERE started_at >= " + startOf(1505),
		"SELECT id FROM workflows WHERE name = 'order' AND id BETWEEN 'o-0995' AND 'o-1005'",
		"SELECT id FROM workflows ORDER BY started_at DESC LIMIT 10",
		"SELECT id FROM promises",
	} {
		if got := s.allocationsOf(text); got > scan/3 {
			t.Errorf("%s: got %d allocations, want at most a third of the %d of a scan", text, got, scan)
		}
	}
}

func TestIndexOfTimersChangesNoResult(t *testing.T) {
	s := start(t, server.Config{DataDir: t.TempDir(), Partitions: 2}).fill()
	var all sync.WaitGroup
	for first := range 50 {
		all.Go(func() {
			for n := first; n < 1000; n += 50 {
				if _, err := pay.Call(s.Client().With(s.Context()), fmt.Sprintf("k%03d", n), 7); err != nil {
					s.Error(err)
				}
			}
		})
	}
	all.Wait()
	dueOf := func(n int) string {
		return fmt.Sprintf("'%s'", s.sql(fmt.Sprintf("SELECT due FROM timers ORDER BY due || '' LIMIT 1 OFFSET %d", n))[2:25])
	}

	for _, c := range [][2]string{
		{"due", "ORDER BY due LIMIT 20"},
		{"due", "ORDER BY due DESC LIMIT 100 OFFSET 850"},
		{"count(*), count(DISTINCT key)", "WHERE key IN (SELECT key FROM timers ORDER BY due LIMIT 5000)"},
		{"key", "WHERE kind = 'order' ORDER BY due LIMIT 5"},
		{"key", "WHERE type = 'message' ORDER BY due LIMIT 5"},
		{"due", "WHERE type IN ('message', 'reminder') ORDER BY due DESC LIMIT 5"},
		{"due", "WHERE due > " + dueOf(500) + " ORDER BY due LIMIT 30"},
		{"due", "WHERE due BETWEEN " + dueOf(500) + " AND " + dueOf(520) + " ORDER BY due DESC LIMIT 900"},
		{"type", "WHERE key = 'ash' ORDER BY due LIMIT 5"},
		{"key", "WHERE due <= " + dueOf(10) + " ORDER BY key"},
		{"key", "WHERE due = " + dueOf(10) + " AND type = 'reminder' ORDER BY key"},
		{"count(*)", "WHERE type = 'failed'"},
		{"count(*)", "WHERE type = 'none'"},
	} {
		text := fmt.Sprintf("SELECT %s FROM timers %s", c[0], c[1])
		want := s.sql("WITH timers AS MATERIALIZED (SELECT * FROM main.timers) " + text)
		if got := s.sql(text); got != want || got == "[]" {
			t.Errorf("%s:\ngot  %.300s\nwant %.300s, and some rows", text, got, want)
		}
	}

	scan := s.allocationsOf("SELECT key FROM timers WHERE name = 'none'")
	if got := s.allocationsOf("SELECT key FROM timers ORDER BY due LIMIT 10"); got > scan/3 {
		t.Errorf("the first timers: got %d allocations, want at most a third of the %d of a scan", got, scan)
	}
}

// allocationsOf returns the fewest allocations of the process during a query. Background work only adds to them.
func (s *shop) allocationsOf(text string) uint64 {
	fewest := uint64(math.MaxUint64)
	for range 5 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s.sql(text)
		runtime.ReadMemStats(&after)
		fewest = min(fewest, after.Mallocs-before.Mallocs)
	}
	s.Logf("%d allocations: %s", fewest, text)
	return fewest
}
