//go:build integration

package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: after a start with other code, a server says how many open runs do not fit, and an operator
// can accept their differences. Method: versions of one app are deployed on one directory.

type consignment struct {
	To    string
	Kilos int
}

type newConsignment struct {
	Coupon string
	Kilos  int
	To     string
}

// carrier returns an app whose runs book a consignment and wait for a signal. Change may alter it,
// and cut may end a run before its wait.
func carrier[P any](change func(id string, p *P), cut func(*holdfast.WorkflowContext) bool) (*holdfast.App, holdfast.Workflow[P, string]) {
	send, book := holdfast.NewWorkflow[P, string]("send"), holdfast.NewActivity[P, string]("book")
	approve, stage := holdfast.NewSignal[bool](send, "approve"), holdfast.NewQuery[holdfast.Void, string](send, "stage")
	return holdfast.NewApp("carrier", book.Handle(func(context.Context, P) (string, error) { return "booked", nil }),
		send.Handle(func(ctx *holdfast.WorkflowContext, p P) (booking string, err error) {
			stage.Answer(ctx, func(holdfast.Void) (string, error) { return booking, nil })
			if change != nil {
				change(ctx.ID(), &p)
			}
			if booking, err = book.Call(ctx, p); err != nil || cut != nil && cut(ctx) {
				return "cut", err
			}
			_, err = approve.Receive(ctx).Await(ctx)
			return "approved", err
		})), send
}

// bookedRuns returns a directory with runs that wait for their signal.
func bookedRuns(t *testing.T, ids ...string) (dir string) {
	t.Helper()
	app, _ := carrier[consignment](nil, nil)
	dir = t.TempDir()
	s := startServer(t, Config{DataDir: dir, App: app}).waitReady()
	for _, id := range ids {
		s.expect("POST", "/v1/workflows/send/"+id, `{"To":"ann","Kilos":2}`, 202, "")
		livetest.Eventually(t, id+" is booked", func() bool {
			_, stage := s.ask("POST", "/v1/workflows/send/"+id+"/queries/stage", "")
			return strings.Contains(stage, "booked")
		})
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	return dir
}

// checkedOverview returns the overview once all open runs are checked.
func (r *runningServer) checkedOverview() (o answer.Overview) {
	r.t.Helper()
	livetest.Eventually(r.t.(*testing.T), "all open runs are checked", func() bool {
		_, text := r.ask("GET", "/v1/overview", "")
		o = answer.Overview{}
		return json.Unmarshal([]byte(text), &o) == nil && o.App != "" && !o.Checking
	})
	return o
}

func (r *runningServer) shows(path string, parts ...string) {
	r.t.Helper()
	_, text := r.ask("GET", path, "")
	for _, part := range parts {
		if !strings.Contains(text, part) {
			r.t.Errorf("GET %s: got %.2000s, want it to have %s", path, text, part)
		}
	}
}

func TestUnfitRunsAreCountedAtTheStartAndCanBeAccepted(t *testing.T) {
	t.Parallel()
	dir := bookedRuns(t, "fits", "heavy-1", "heavy-2", "heavy-3")
	app, send := carrier(func(id string, p *newConsignment) {
		if id != "fits" {
			p.Kilos = 3
		}
	}, nil)
	var out bytes.Buffer
	if code := CheckWorkflows(t.Context(), app, []string{"--data", dir}, &out, &out); code != 1 ||
		!strings.HasPrefix(out.String(), "3 runs, such as send/heavy-") || strings.Count(out.String(), "\n") != 2 {
		t.Errorf("workflow check: exit code %d, want 1 and one line for the cause:\n%s", code, &out)
	}
	log := livetest.Buffer{}
	s := startServer(t, Config{DataDir: dir, App: app, Logger: slog.New(slog.NewTextHandler(&log, nil))}).waitReady()
	if o := s.checkedOverview(); o.Unfit != 3 || len(o.Troubles) != 1 || !strings.Contains(o.Troubles[0].Error.Message, "Kilos was 2 and is now 3") {
		t.Fatalf("got %d unfit runs and the troubles %+v, want 3 with one cause", o.Unfit, o.Troubles)
	}
	livetest.Eventually(t, "the log has the count", func() bool { return strings.Contains(log.String(), "checked=4 unfit=3") })
	s.shows("/metrics", "\nholdfast_unfit_runs 3\n")
	s.shows("/v1/workflows/send/heavy-1/steps", `"unfit":true`, `"input":{"To":"ann","Kilos":2}`)

	c := s.Client().With(t.Context())
	s.expect("POST", "/v1/workflows/send/heavy-1/pause", "", 202, "")
	if err := errors.Join(send.Accept(c, "heavy-1"), send.Accept(c, "heavy-1"), send.Accept(c, "fits")); err != nil {
		t.Fatal(err)
	}
	s.shows("/metrics", "\nholdfast_unfit_runs 2\n")
	s.expect("POST", "/v1/bulk/workflows/accept?name=sent&until=0s", "", 404, "")
	s.expect("POST", "/v1/bulk/workflows/accept?name=send&is=active&until=0s", "", 200, `{"matched":4,"done":4,"failed":0,"failures":[]}`)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}

	s = startServer(t, Config{DataDir: dir, App: app}).waitReady()
	if o := s.checkedOverview(); o.Unfit != 0 {
		t.Errorf("%d accepted runs are unfit after a restart", o.Unfit)
	}
	s.expect("POST", "/v1/workflows/send/heavy-1/resume", "", 202, "")
	for _, id := range []string{"fits", "heavy-1", "heavy-2"} {
		s.expect("POST", "/v1/workflows/send/"+id+"/signals/approve", "true", 202, "")
		s.shows("/v1/workflows/send/"+id+"?wait=20s", `"result":"approved"`)
	}
	s.shows("/v1/workflows/send/heavy-2/history", `"kind":"accept"`, `["Kilos of activity book"]`)
	s.expect("POST", "/v1/workflows/send/heavy-2/restart?force=true&from=2", "", 202, "")
	s.shows("/v1/workflows/send/heavy-2?wait=20s", `"result":"approved"`)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

func TestCodeThatEndsBeforeItsJournalIsParkedAndEndsWhenAccepted(t *testing.T) {
	t.Parallel()
	dir := bookedRuns(t, "early", "other")
	app, send := carrier[consignment](nil, func(ctx *holdfast.WorkflowContext) bool {
		if ctx.ID() == "other" {
			panic("no such run")
		}
		return true
	})
	if found := checked(t, app, 1, "--data", dir); len(found) != 2 {
		t.Errorf("workflow check: got %+v, want both runs", found)
	}
	s := startServer(t, Config{DataDir: dir, App: app}).waitReady()
	s.expect("POST", "/v1/workflows/send/early/signals/approve", "true", 202, "")
	livetest.Eventually(t, "both runs are parked", func() bool { return s.checkedOverview().Unfit == 2 })
	s.shows("/v1/workflows/send/early", "the run waited before step 2, but the code now ends", "holdfast workflow accept")
	c := s.Client().With(t.Context())
	if err := send.Accept(c, "other"); !errors.Is(err, holdfast.ErrConflict) {
		t.Errorf("the acceptance of a panic: got %v, want a conflict", err)
	}
	if err := send.Accept(c, "early"); err != nil {
		t.Fatal(err)
	}
	s.shows("/v1/workflows/send/early?wait=20s", `"result":"cut"`)
	s.expect("POST", "/v1/workflows/send/early/queries/stage", "", 200, `"cut"`)
	s.expect("POST", "/v1/workflows/send/other/terminate", "", 202, "")
	s.shows("/metrics", "\nholdfast_unfit_runs 0\n")
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

func TestAnEqualValueIsTheSameRequestOfAKey(t *testing.T) {
	t.Parallel()
	parcels := holdfast.NewEntity[int]("parcels")
	add := holdfast.NewUpdate[newConsignment, int](parcels, "add")
	s := startServer(t, Config{DataDir: t.TempDir(), App: holdfast.NewApp("count",
		add.Handle(func(ctx *holdfast.UpdateContext[int], _ newConsignment) (int, error) {
			ctx.State++
			return ctx.State, nil
		}))}).waitReady()
	for _, c := range [][2]string{{`{"To":"ann","Kilos":2}`, "1"}, {`{"Coupon": "", "Kilos": 2, "To": "ann"}`, "1"}, {`{"To":"ann"}`, "another body"}} {
		request := httptest.NewRequest("POST", "http://127.0.0.1/v1/entities/parcels/all/add", strings.NewReader(c[0]))
		request.Header.Set("Idempotency-Key", "k")
		response := httptest.NewRecorder()
		if livetest.Direct(s.Handler()).ServeHTTP(response, request); !strings.Contains(response.Body.String(), c[1]) || (response.Code == 200) != (c[1] == "1") {
			t.Errorf("%s: got %d %s, want %s", c[0], response.Code, response.Body, c[1])
		}
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

func TestAnEqualValueIsTheSameStart(t *testing.T) {
	t.Parallel()
	type round struct {
		Tags map[string]int
		Left int
	}
	loop := holdfast.NewLoop[round]("loop")
	app, _ := carrier[newConsignment](nil, nil)
	s := startServer(t, Config{DataDir: bookedRuns(t, "7"), App: app}).waitReady()
	for _, same := range []string{`{"To": "ann", "Kilos": 2}`, `{"Kilos":2,"to":"\u0061nn","Coupon":""}`} {
		s.expect("POST", "/v1/workflows/send/7", same, 202, "")
		s.expect("POST", "/v1/workflows/send/7?on_conflict=replace", same, 202, "")
		s.shows("/v1/workflows/send/7/history", `"payload":{"To":"ann","Kilos":2}`)
	}
	other := fmt.Sprintf(`{"To":"ann","Kilos":2,%s"Coupon":"X"}`, strings.Repeat(" ", 100))
	if status, text := s.ask("POST", "/v1/workflows/send/7", other); status != 409 || !strings.Contains(text, `in Coupon it has \"\", the request has \"X\"`) {
		t.Errorf("another value: got %d %s, want a conflict that names the field", status, text)
	}

	looping := startServer(t, Config{DataDir: t.TempDir(), App: holdfast.NewApp("loop", loop.Handle(func(_ *holdfast.WorkflowContext, r *round) (bool, error) {
		r.Left--
		return r.Left == 0, nil
	}))}).waitReady()
	looping.expect("POST", "/v1/workflows/loop/1?wait=20s", `{"Tags":{"a":0},"Left":3}`, 200, "")
	looping.expect("POST", "/v1/workflows/loop/1", `{"Left": 3, "Tags": {"a": 0}}`, 200, "")
	looping.expect("POST", "/v1/workflows/loop/1", `{"Tags":{"a":0},"Left":3}`, 200, "")
	looping.expect("POST", "/v1/workflows/loop/1", `{"Tags":{},"Left":3}`, 409, "")
	looping.expect("POST", "/v1/workflows/loop/1", `{"Tags":{"a":0},"Left":1}`, 409, "")
	if err := errors.Join(s.end(), looping.end()); err != nil {
		t.Fatal(err)
	}
}
