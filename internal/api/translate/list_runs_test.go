package translate_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/redact"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
)

// concealingStore is a runStore as callers over the network see it.
type concealingStore struct{ *redact.Door }

func (concealingStore) Ready() error { return nil }

func TestListByStatusConcealsWhyARunIsParked(t *testing.T) {
	const private = "panic: card 4242"
	d, _ := billsOf(1)
	d.parked = &msg.Parked{Reason: private}

	for _, c := range []struct {
		path    string
		verbose bool
		want    string
	}{
		{"/v1/workflows/bill?status=running", false, "error_id"},
		{"/v1/workflows/bill?status=running", true, private},
		{"/v1/workflows?name=bill", false, private}, // it needs the role operate
	} {
		door := redact.New(redact.Config{Door: d, Logger: slog.New(slog.DiscardHandler), Verbose: c.verbose})
		w := httptest.NewRecorder()

		httpapi.New(httpapi.Config{Door: concealingStore{door}}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, c.path, http.NoBody))

		if got := w.Body.String(); !strings.Contains(got, c.want) || strings.Contains(got, private) != (c.want == private) {
			t.Errorf("%s, verbose=%v: got %s, want only %q", c.path, c.verbose, got, c.want)
		}
	}
}

// resultStore gives each run that is read a result of its own. At the oldest run, it counts the results that are still in memory.
type resultStore struct {
	*runStore
	results []weak.Pointer[byte]
	kept    int
}

func (d *resultStore) Do(ctx context.Context, r *msg.Request) msg.Reply {
	reply := d.runStore.Do(ctx, r)
	if r.Survey.Key == "" {
		return reply
	}

	result := make([]byte, 1000)
	reply.Findings.Rows[0].Workflow.Output.Body = result
	d.results = append(d.results, weak.Make(&result[0]))
	if r.Survey.Key == "0000" {
		runtime.GC()
		for _, result := range d.results {
			if result.Value() != nil {
				d.kept++
			}
		}
	}
	return reply
}

func TestListByStatusKeepsFewResultsInMemory(t *testing.T) {
	runs, _ := billsOf(1000)
	d, l := &resultStore{runStore: runs}, statusLoop("running", 1000)

	l.next(t, translate.NewConn(d))

	if len(l.ids) != 1000 || d.kept == 0 || d.kept > 200 {
		t.Errorf("got %d runs with %d results in memory, want 1000 with at most 200", len(l.ids), d.kept)
	}
}

// derivingStore derives the attribute of its workflow from the input.
type derivingStore struct{ *runStore }

func (d derivingStore) Describe() program.Description {
	description := d.runStore.Describe()
	description.Index = func(*view.Call) view.Result { return view.Result{Derived: true} }
	return description
}

func TestErasureOfTheRunsOfAScheduleLooksAtThatSchedule(t *testing.T) {
	d := derivingStore{new(runStore)}
	q := msg.Survey{Kind: "bill", Attribute: "customer=ann"}
	q.SetSchedule("acme")

	err := (&translate.Eraser{Door: d}).Report(t.Context(), q, new(answer.Bulk))

	if err != nil || len(d.searches) != 1 || !strings.HasPrefix("bill/acme", d.searches[0].Prefix) {
		t.Errorf("got %+v, %v, want a search that has the schedule bill/acme", d.searches, err)
	}
}
