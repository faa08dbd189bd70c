package query_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

func TestListsShowRunsInMemory(t *testing.T) { start(t, inMemory(t, 4)).fill().checkAll() }

func TestListsShowRunsOnDisk(t *testing.T) {
	start(t, server.Config{DataDir: t.TempDir(), Partitions: 2}).fill().checkAll()
}

func (s *shop) checkAll() {
	s.checkRuns()
	s.checkPages()
	s.checkTroubles()
	s.checkEntities()
	s.checkTables()
}

// ids returns the ids of the runs that match, sorted.
func (s *shop) ids(filter string) string {
	s.Helper()
	page := get[answer.RunPage](s, "/v1/workflows?"+filter)
	s.want(page.Total, fmt.Sprint(len(page.Workflows)))
	slices.SortFunc(page.Workflows, func(a, b answer.Run) int { return strings.Compare(a.ID, b.ID) })
	return list(page.Workflows, func(r answer.Run) []any { return []any{r.ID} })
}

func (s *shop) checkRuns() {
	for filter, want := range map[string]string{
		"is=failed,parked":       "fail-1, fail-2, fail-3, panic-1",
		"is=awaiting&name=order": "signal-1",
		"is=ended&find=-1":       "done-1, fail-1, late-1",
		"find=dECLINED":          "fail-1, fail-2, fail-3",
		"find=oak&since=24h":     "h",
		"find=printer":           "label-1, label-2",
		"until=24h":              "",
		"name=wallet":            "",
	} {
		s.want(s.ids(filter), want)
	}
	for id, want := range map[string]string{
		"label-1":  `retrying "label" activity label label 1 true`,
		"child-1":  `running "child" child order/sleep-1 0 false`,
		"sleep-1":  `sleeping "sleep" timer 0 false`,
		"signal-1": `awaiting "signal" signal nudge 0 false`,
		"oak":      `awaiting "oak" promise 0 false`,
		"done-1":   `completed "done" 0 false`,
	} {
		s.want(list(get[answer.RunPage](s, "/v1/workflows?find="+id).Workflows, func(r answer.Run) []any {
			waits := list(r.WaitsFor, func(w answer.Wait) []any { return []any{w.Kind, w.Name} })
			return []any{r.Condition, r.Input, waits, r.Activity, r.Attempts, r.NextTry.After(r.StartedAt)}
		}), want)
	}
	s.want(list(get[answer.RunPage](s, "/v1/workflows?is=failed").Counts, func(c answer.RunCount) []any { return []any{c.Name, c.Condition, c.Count} }), filled)
}

func (s *shop) checkPages() {
	var paged []answer.Run
	for after := ""; after != "" || paged == nil; {
		page := get[answer.RunPage](s, "/v1/workflows?limit=3&after="+after)
		paged, after = append(paged, page.Workflows...), page.Next
	}
	slices.Reverse(paged)
	id := func(r answer.Run) []any { return []any{r.ID} }
	s.want(list(paged, id), list(get[answer.RunPage](s, "/v1/workflows?order=oldest").Workflows, id))
	s.want([]any{len(paged), slices.IsSortedFunc(paged, func(a, b answer.Run) int { return a.StartedAt.Compare(b.StartedAt) })}, "[14 true]")

	first := get[answer.DeadLetterPage](s, "/v1/dead-letters?order=newest&limit=1")
	second := get[answer.DeadLetterPage](s, "/v1/dead-letters?order=newest&limit=1&after="+first.Next)
	s.want([]any{first.Total, first.DeadLetters[0].ID != second.DeadLetters[0].ID, second.Next == ""}, "[2 true true]")
}

func (s *shop) checkTroubles() {
	o := get[answer.Overview](s, "/v1/overview")
	s.want([]any{o.App, o.Entities, o.Counters.Records > 0, o.MemoryBytes > 0}, "[shop 3 true true]")
	s.want(list(o.Troubles, func(t answer.Trouble) []any { return []any{t.Type, t.Kind, t.Handler, t.Count, t.Key} }),
		"parked order 1 panic-1, dead_letter order nudge 2 done-1, retrying order label 2 label-1, failed order 3 fail-1")
	s.want(o.Troubles[3].Error.Message, "card of fail-1 was Declined")
	for n, want := range []string{"panic-1", "", "label-1, label-2", "fail-1, fail-2, fail-3"} {
		s.want(s.ids("cause="+o.Troubles[n].Cause), want)
	}
	s.want(list(get[answer.ParkedPage](s, "/v1/parked?cause="+o.Troubles[0].Cause).Parked, func(p answer.ParkedEntity) []any { return []any{p.Key, p.Workflow} }), "panic-1 true")
	s.want(list(get[answer.DeadLetterPage](s, "/v1/dead-letters?find=second&cause="+o.Troubles[1].Cause).DeadLetters, func(d answer.DeadLetter) []any {
		return []any{d.Key, d.Sender, string(d.Input)}
	}), `done-2 order/late-1 "second"`)
}

func (s *shop) checkEntities() {
	kinds := get[answer.Kinds](s, "/v1/kinds").Kinds
	s.want(list(kinds, func(k answer.Kind) []any { return []any{k.Name, k.Form, k.Keys, k.Bytes > 0, k.Doc} }),
		"hold workflow 1 true, order workflow 13 true, wallet entity 3 true The money of a customer.")
	s.want(list(kinds[2].Handlers, func(h answer.Handler) []any { return []any{h.Name, h.ReadOnly, h.Input != nil} }), "balance true false, pay false true")
	s.want(get[answer.KeyPage](s, "/v1/entities/wallet?prefix=as&limit=1"), "{{[]} [ash] [] ash}")
	s.want(list(get[answer.KeyPage](s, "/v1/entities/wallet?prefix=as&after=ash&details=true").Details, func(e answer.EntitySummary) []any {
		return []any{e.Key, e.Bytes, fmt.Sprintf("%s", e.Fields)}
	}), "aspen 26 [{balance 7}]")
	timer := func(t answer.Timer) []any { return []any{t.Type, t.Key, t.Every} }
	s.want(list(get[answer.TimerPage](s, "/v1/timers").Timers, timer), "timer sleep-1, reminder aspen 2h0m0s, message ash")
	s.want(list(get[answer.TimerPage](s, "/v1/timers?type=message&kind=wallet").Timers, timer), "message ash")
}

func TestOverviewNamesTheInputThatHasWaitedLongest(t *testing.T) {
	s := start(t, inMemory(t, 4)).fill()
	ask[any](s, "POST /v1/entities/wallet/oak/pay/send", "1") // it is locked
	oldest := get[answer.Overview](s, "/v1/overview").OldestWaiting
	s.want([]any{oldest.Kind, oldest.Key, oldest.Handler}, "[wallet oak pay]")
}

// bulk returns the numbers of rows that matched, were done and have failed.
func (s *shop) bulk(path string) string {
	s.Helper()
	result := ask[answer.Bulk](s, "POST /v1/bulk/"+path, "")
	s.want(len(result.Failures), fmt.Sprint(result.Failed))
	return fmt.Sprint(result.Matched, result.Done, result.Failed)
}

func TestActionHoldsForTheRunsThatMatchedWhenThePageWasMade(t *testing.T) {
	s := start(t, inMemory(t, 4)).fill()
	filter := "?is=failed&until=" + get[answer.RunPage](s, "/v1/workflows?is=failed").AsOf.Format(time.RFC3339Nano)
	s.begin("fail-4")
	promise := get[answer.Workflow](s, "/v1/workflows/hold/h").Promises[0].ID
	ask[any](s, "POST /v1/promises/"+promise+"/reject", `{"code":"no","message":"no"}`)
	s.await("5", func() any { return get[answer.RunPage](s, "/v1/workflows?is=failed").Total })
	s.mended.Store(true)
	s.want(s.bulk("workflows/restart"+filter), "3 3 0")
	s.want(s.bulk("workflows/restart"+filter), "0 0 0")
	s.want(s.ids("is=failed"), "fail-4, h")
}

func TestEachActionChangesItsRowsAndReportsFailures(t *testing.T) {
	s := start(t, inMemory(t, 4)).fill()
	s.mended.Store(true)
	for _, c := range [][2]string{
		{"workflows/resume?is=paused", "1 1 0"},
		{"workflows/pause?is=sleeping,failed", "4 1 3"},
		{"workflows/cancel?name=hold", "1 1 0"},
		{"workflows/terminate?is=retrying", "2 2 0"},
		{"parked/resume?kind=order", "1 1 0"},
		{"dead-letters/discard?key=done-1", "1 1 0"},
		{"dead-letters/redeliver?kind=order", "1 1 0"},
	} {
		s.want(s.bulk(c[0]+"&until=0s"), c[1])
	}
	s.awaitCounts("hold cancelled 1, order awaiting 2, order completed 4, order failed 3, order paused 1, order running 1, order terminated 2")
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	s := start(t, inMemory(t, 1))
	for line, want := range map[string]int{
		"GET /v1/workflows?is=lost": 400, "GET /v1/workflows?since=soon": 400, "GET /v1/workflows?after=abcd": 400, "GET /v1/workflows?limit=0": 400,
		"GET /v1/parked?cause=1": 400, "GET /v1/overview?a=b": 400, "GET /v1/entities/order?prefix=a": 404, "POST /v1/kinds": 405,
		"POST /v1/bulk/workflows/cancel": 400, "POST /v1/bulk/workflows/cancel?until=0s&limit=1": 400, "POST /v1/bulk/workflows/cancel?until=0s&name=": 400,
		"GET /v1/bulk/workflows/cancel?until=0s": 405, "POST /v1/bulk/parked/cancel?until=0s": 404,
	} {
		if status, text := s.send(line, ""); status != want {
			t.Errorf("%s: got %d %s, want %d", line, status, text, want)
		}
	}
}
