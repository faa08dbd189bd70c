package server

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"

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
		{"POST", "/v1/workflows/old/a/pause", 204, ""},
		{"POST", "/v1/workflows/old/a/steps/1/fail", 204, ""},
		{"POST", "/v1/workflows/old/a/resume", 204, ""},
		{"POST", "/v1/workflows/old/a/cancel", 204, ""},
		{"GET", "/v1/parked?kind=old", 200, `"workflow":true`},
		{"POST", "/v1/workflows/old/a/restart", 404, "has no code in this program, and restart needs it"},
		{"DELETE", "/v1/entities/old/a", 404, "is a workflow"},
		{"POST", "/v1/workflows/old/a/terminate", 204, ""},
		{"POST", "/v1/bulk/workflows/terminate?name=old&is=running&until=2100-01-01T00:00:00Z", 200, `"matched":2,"done":2`},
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
		if status, got := s.ask(step.method, step.path, ""); status != step.status || !strings.Contains(got, step.want) {
			t.Errorf("%s %s: got %d %.600s, want %d %s", step.method, step.path, status, got, step.status, step.want)
		}
	}
	endAll(t, s)
}
