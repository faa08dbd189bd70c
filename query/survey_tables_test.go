package query_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

func (s *shop) rows(text string) answer.Rows {
	s.Helper()
	body, _ := json.Marshal(map[string]string{"sql": text})
	return ask[answer.Rows](s, "POST /v1/query", string(body))
}

func (s *shop) sql(text string) string {
	s.Helper()
	return strings.ReplaceAll(fmt.Sprintf("%s", s.rows(text).Rows), `"`, "")
}

func (s *shop) checkTables() {
	promise := get[answer.Workflow](s, "/v1/workflows/hold/h").Promises[0].ID
	for _, c := range [][2]string{
		{"SELECT count(*) FROM workflows WHERE started_at BETWEEN datetime('now', '-1 hour') AND datetime('now', '+1 hour')", "[[14]]"},
		{"SELECT status, input->>'$', result, error FROM workflows WHERE name = 'order' AND id = 'fail-2'", "[[failed fail null card of fail-2 was Declined]]"},
		{"SELECT result->>'$', duration_ms >= 0 FROM workflows WHERE id = 'done-1'", "[[ok 1]]"},
		{"SELECT s.id, s.name, s.status, s.attempts FROM workflows w JOIN steps s ON s.workflow = w.name AND s.id = w.id WHERE condition = 'retrying' ORDER BY 1",
			"[[label-1 label pending 1] [label-2 label pending 1]]"},
		{"SELECT number, kind, status FROM steps WHERE id IN ('h', 'late-1') ORDER BY id, 1", "[[1 lock completed] [2 promise pending] [1 send sent] [2 send sent]]"},
		{"SELECT name, status, attempts, error FROM activities WHERE key = 'label-2'", "[[label retrying 1 printer label-2 is off]]"},
		{"SELECT kind, count(*), sum(state->>'balance'), sum(bytes), min(version) > 0 FROM entities GROUP BY 1", "[[wallet 3 42 79 1]]"},
		{"SELECT workflow, id, promise FROM promises", "[[hold h " + promise + "]]"},
		{"SELECT kind, key, workflow, id, shared FROM locks", "[[wallet oak hold h 0]]"},
		{"SELECT key, handler, sender FROM dead_letters ORDER BY 1", "[[done-1 nudge order/late-1] [done-2 nudge order/late-1]]"},
		{"SELECT type FROM timers ORDER BY due", "[[timer] [reminder] [message]]"},
		{"SELECT sum(self) FROM nodes", "[[1]]"},
	} {
		s.want(s.sql(c[0]), c[1])
	}
	for _, table := range get[answer.Tables](s, "/v1/query").Tables {
		rows := s.rows("SELECT * FROM " + table.Name + " LIMIT 1")
		want := 1
		switch table.Name {
		case "queues", "queue_keys", "permits", "pools", "workers": // the shop has none; consoletest has rows of these
			want = 0
		}
		s.want([]any{rows.Columns, len(rows.Rows)}, fmt.Sprint([]any{table.Columns, want}))
	}
}

func TestStepKeepsItsAttemptsWhenItHasEnded(t *testing.T) {
	s := start(t, inMemory(t, 1))
	steps := func() any { return s.sql("SELECT id, status, attempts FROM steps ORDER BY id") }
	post := func(path string) { ask[any](s, "POST /v1/workflows/order/"+path, "") }
	s.begin("label-1", "label-2", "label-3")
	s.await("[[label-1 pending 1] [label-2 pending 1] [label-3 pending 1]]", steps)
	s.mended.Store(true)
	post("label-1/steps/1/retry")
	post("label-2/steps/1/fail")
	post("label-3/pause")
	post("label-3/steps/1/retry")
	s.await("[[0]]", func() any { return s.sql("SELECT count(*) FROM activities") })
	post("label-3/resume")
	s.awaitCounts("order completed 2, order failed 1")
	s.want(steps(), "[[label-1 completed 1] [label-2 failed 1] [label-3 completed 1]]")
}

// BenchmarkLargeDeployment measures answers about 100,000 runs, of which a tenth has failed and
// a tenth sleeps, and 200,000 entities.
func BenchmarkLargeDeployment(b *testing.B) {
	for place, bytes := range map[string]int64{"memory": 1 << 30, "disk": 1 << 20} {
		b.Run(place, func(b *testing.B) {
			s := start(b, server.Config{DataDir: b.TempDir(), Memory: bytes})
			s.crowd()
			for _, c := range [][3]string{
				{"first page", "GET /v1/workflows"},
				{"find", "GET /v1/workflows?find=declined"},
				{"overview", "GET /v1/overview"},
				{"sum of entities", "POST /v1/query", `{"sql": "SELECT sum(state->>'balance') FROM entities"}`},
				{"groups of runs", "POST /v1/query", `{"sql": "SELECT status, count(*) FROM workflows GROUP BY 1"}`},
			} {
				b.Run(c[0], func(b *testing.B) {
					for b.Loop() {
						s.bulk("parked/resume?until=0s") // the next overview is a new one
						ask[json.RawMessage](s, c[1], c[2])
					}
				})
			}
		})
	}
}

func (s *shop) crowd() {
	var all sync.WaitGroup
	for first := range 500 {
		all.Go(func() {
			c := s.Client().With(s.Context())
			for n := first; n < 200_000; n += 500 {
				_, err := pay.Call(c, fmt.Sprint(n), 1)
				if err == nil && n < 100_000 {
					_, err = order.Submit(c, fmt.Sprintf("o-%06d", n), []string{"fail", "sleep", "done"}[min(n%10, 2)])
				}
				if err != nil {
					s.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	s.awaitCounts("order completed 80000, order failed 10000, order sleeping 10000")
}
