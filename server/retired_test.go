//go:build integration

package server

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: operators see and end the work of kinds that the program has lost. Method: one version of an app leaves
// runs and entities in all states, and the next one starts on its data without their code.

// beforeRetirement has the workflow old, the kind cart with an affinity, and the kind slow, whose entities are never created.
func beforeRetirement() *holdfast.App {
	carts, slows := holdfast.NewEntityIn[int](holdfast.NewAffinity[string]("customer"), "cart"), holdfast.NewEntity[int]("slow")
	hang := holdfast.NewActivity[int, int]("hang")
	set := func(ctx *holdfast.UpdateContext[int], n int) (int, error) { ctx.State = n; return n, nil }
	return holdfast.NewApp("tally",
		hang.Handle(func(context.Context, int) (int, error) { return 0, fmt.Errorf("not yet") }),
		holdfast.NewUpdate[int, int](carts, "set").Handle(set), holdfast.NewUpdate[int, int](slows, "set").Handle(set),
		slows.Options(holdfast.EntityOptions[int]{OnCreate: func(ctx *holdfast.InitContext) (int, error) { return hang.Call(ctx, 0) }}),
		holdfast.NewWorkflow[int, int]("old").Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return hang.Call(ctx, n) }))
}

// comesToShow waits until the answer to a GET has a text.
func (r *runningServer) comesToShow(path, want string) {
	r.t.Helper()
	var got string
	defer func() {
		if !strings.Contains(got, want) {
			r.t.Logf("the last answer: %s", got)
		}
	}()
	livetest.Eventually(r.t, path+" has "+want, func() bool { _, got = r.ask("GET", path, ""); return strings.Contains(got, want) })
}

// leaveRetired leaves the runs a, b and c of old, the carts 0 to 3 and an entity that is being created.
func leaveRetired(t *testing.T, c Config) {
	c.App = beforeRetirement()
	s := startServer(t, c).waitReady()
	for _, id := range []string{"a", "b", "c"} {
		s.expect("POST", "/v1/workflows/old/"+id, "1", 202, "")
		s.comesToShow("/v1/workflows/old/"+id, "not yet")
	}
	for n := range 4 {
		s.expect("POST", fmt.Sprintf("/v1/entities/cart/%d/set", n), "5", 200, "")
	}
	s.expect("POST", "/v1/entities/slow/s/set/send", "1", 202, "")
	s.comesToShow("/v1/overview", `"kind":"slow"`)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

func TestWorkWithoutCodeIsShownAndEnded(t *testing.T) {
	c := Config{DataDir: t.TempDir(), Partitions: 8, ShutdownTimeout: time.Second}
	leaveRetired(t, c)
	s := startServer(t, c).waitReady()
	for _, step := range []struct {
		method, path string
		status       int
		want         string
	}{
		{"GET", "/v1/workflows/old/a", 200, `"hang"`},
		{"GET", "/v1/workflows/old/a/history", 200, `"hang"`},
		{"GET", "/v1/workflows/old?status=running", 200, `"id":"c"`},
		{"GET", "/v1/workflows/old/z", 404, "old/z does not exist"},
		{"GET", "/v1/kinds", 200, `"name":"old","form":"unknown","stored_form":"workflow"`},
		{"GET", "/ui/workflows/old/a", 200, "Cancel"},
		{"POST", "/v1/workflows/old/a/pause", 202, ""},
		{"POST", "/v1/workflows/old/a/steps/1/fail", 202, ""},
		{"POST", "/v1/workflows/old/a/resume", 202, ""},
		{"POST", "/v1/workflows/old/a/cancel", 202, ""},
		{"GET", "/v1/parked?kind=old", 200, `"workflow":true`},
		{"POST", "/v1/workflows/old/a/restart", 404, "has no code in this program, and restart needs it"},
		{"DELETE", "/v1/entities/old/a", 404, "is a workflow"},
		{"POST", "/v1/workflows/old/a/terminate", 202, ""},
		{"POST", "/v1/bulk/workflows/terminate?name=old&is=active&until=2100-01-01T00:00:00Z", 200, `"matched":2,"done":2`},
		{"GET", "/v1/workflows/old/c", 200, `"terminated"`},
		{"POST", "/v1/workflows/old/d", 404, "unknown workflow"},
		{"POST", "/v1/workflows/never/a/terminate", 404, `unknown workflow \"never\"`},

		{"GET", "/v1/entities/cart", 200, `["0","1","2","3"]`},
		{"GET", "/v1/entities/cart?details=true", 200, `"key":"3"`},
		{"GET", "/v1/entities/cart/1", 200, `"state":5`},
		{"GET", "/ui/entities/cart/1", 200, "Delete"},
		{"POST", "/v1/workflows/cart/1/terminate", 404, "not a workflow"},
		{"DELETE", "/v1/entities/cart/0", 204, ""},
		{"DELETE", "/v1/entities/cart/1", 204, ""},
		{"DELETE", "/v1/entities/cart/2", 204, ""},
		{"GET", "/v1/entities/cart", 200, `["3"]`},
		{"DELETE", "/v1/entities/slow/s", 204, ""},
		{"GET", "/v1/workflows?name=slow", 200, `"total":0`},
		{"DELETE", "/v1/entities/never/a", 404, `unknown kind \"never\"`},
		{"GET", "/v1/entities/never?details=true", 404, "not a kind"},
	} {
		if strings.HasPrefix(step.path, "/v1/parked") { // the turn that parks the run follows the answer to cancel
			s.comesToShow(step.path, step.want)
		} else if status, got := s.ask(step.method, step.path, ""); status != step.status || !strings.Contains(got, step.want) {
			t.Errorf("%s %s: got %d %.600s, want %d %s", step.method, step.path, status, got, step.status, step.want)
		}
	}
	endAll(t, s)
}

// noCode returns the kind, the count and the beginning of the text of each trouble about data without code.
func (r *runningServer) noCode() string {
	r.t.Helper()
	var o answer.Overview
	if _, text := r.ask("GET", "/v1/overview", ""); json.Unmarshal([]byte(text), &o) != nil {
		r.t.Fatalf("got the overview %s", text)
	}
	var list []string
	for _, t := range o.Troubles {
		if t.Type == answer.TroubleNoCode {
			name, _, _ := strings.Cut(t.Error.Message, " has no code")
			list = append(list, fmt.Sprint(name, " ", t.Count))
		}
	}
	return strings.Join(list, ", ")
}

func TestDataWithoutCodeIsATroubleUntilItIsEndedOrTheCodeIsBack(t *testing.T) {
	c := Config{DataDir: t.TempDir(), Partitions: 2, ShutdownTimeout: time.Second, App: stocked()}
	s := startServer(t, c).waitReady()
	s.expect("POST", "/v1/entities/box/a/fill", "1", 200, "")
	s.expect("POST", "/v1/entities/box/b/fill", "1", 200, "")
	s.expect("POST", "/v1/entities/shelf/s/put", "1", 200, "")
	s.expect("POST", "/v1/workflows/report/r", "1", 202, "")
	s.expect("PUT", "/v1/schedules/report/mine", `{"every":"1000h","input":1}`, 200, "")
	const all = "kind box 2, workflow report 1, activity notify 1, field Paid 1, field Place.Floor 1, handler later 1, scheduled workflow report 1"
	for _, step := range []struct {
		app  *holdfast.App
		want string
	}{{restocked(), all}, {stocked(), ""}, {restocked(), all}} {
		endAll(t, s)
		c.App = step.app
		if s = startServer(t, c).waitReady(); s.noCode() != step.want {
			t.Errorf("got %q, want %q", s.noCode(), step.want)
		}
	}
	s.shows("/ui/", "7 names in the data", "2 entities", "holdfast bulk workflows terminate --name report")
	s.expect("POST", "/v1/workflows/report/r/terminate", "", 202, "")
	for _, path := range []string{"entities/box/a", "entities/box/b", "entities/shelf/s", "schedules/report/mine"} {
		s.expect("DELETE", "/v1/"+path, "", 204, "")
	}
	if got, want := s.noCode(), "activity notify 1"; got != want { // it outlives its sender
		t.Errorf("after the end of the data: got %q, want %q", got, want)
	}
	endAll(t, s)
}
