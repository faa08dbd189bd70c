//go:build integration

package cli

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// approvalApp has an order that reserves an article, and gives it back unless it is approved. Its result
// names who has approved it and who has kept its promise.
func approvalApp() *holdfast.App {
	stock := holdfast.NewEntity[int]("stock")
	adjust := holdfast.NewUpdate[int, int](stock, "adjust")
	order := holdfast.NewWorkflow[int, string]("order")
	approve := holdfast.NewSignal[bool](order, "approve")
	rejected := holdfast.NewError("rejected", holdfast.Conflict)
	return holdfast.NewApp("approvals",
		adjust.Handle(func(ctx *holdfast.UpdateContext[int], by int) (int, error) {
			ctx.State += by
			return ctx.State, nil
		}),
		order.Handle(func(ctx *holdfast.WorkflowContext, count int) (string, error) {
			_, _ = adjust.Call(ctx, "a", -count)
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
				_, err := adjust.Call(ctx, "a", count)
				return err
			})
			paid, approval := holdfast.NewPromise[bool](ctx), approve.Receive(ctx)
			if ok, _ := approval.Await(ctx); !ok {
				return "", rejected
			}
			_, err := paid.Await(ctx)
			return approval.Origin().Caller + " " + paid.Origin().Caller, err
		}))
}

func TestCommandsTellTheStoryOfARestartedRun(t *testing.T) {
	site := accesstest.NewSite(t)
	tokens := map[string]string{}
	for name, role := range map[string]string{"ann": "operate", "web": "call"} {
		tokens[name] = strings.TrimSpace(runAt(t, "", "", "token", "add", name, "--role", role, "--tokens", site.Tokens).stdout)
	}
	s, err := server.New(server.Config{App: approvalApp(), DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler), Access: server.Access(site.Config)})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	as := func(name, line string) (string, int) {
		got := runAt(t, s.Addr(), "", strings.Fields("--tls-ca "+site.TLSClientCA+" --token "+tokens[name]+" "+line)...)
		return got.stdout + got.stderr, got.code
	}
	want := func(name, line string, code int, pattern string) string {
		t.Helper()
		text, got := as(name, line)
		if got != code || !regexp.MustCompile("(?s)"+pattern).MatchString(text) {
			t.Fatalf("%s: got %d and\n%s\nwant %d and %s", line, got, text, code, pattern)
		}
		return text
	}
	awaitsApproval := func() {
		for text := ""; !strings.Contains(text, "awaited") && t.Context().Err() == nil; {
			text = want("ann", "workflow steps order 7", 0, "")
		}
	}

	want("web", "workflow start order 7 1", 0, "7")
	awaitsApproval()
	want("web", "workflow signal order 7 approve false", 0, "")
	want("web", "workflow describe order 7 --wait --json", 0, `"run_count":1,`)
	want("ann", "workflow steps order 7", 0, `2 +promise.*signal +approve .* false by web\n3 +call \[on_failure\] +stock/a adjust`)
	want("ann", "workflow steps order 7 --json", 0, `"compensation":\{"kind":"on_failure","undoes":1\},"restart_hazard":.*"restart_safe":1`)
	want("ann", "workflow restart order 7 --from 2", 1, "may have undone step 1.*restart from step 1, or force")
	want("ann", "bulk workflows restart --name order --from 2", 1, "0 done, 1 failed.*may have undone step 1")
	want("ann", "bulk workflows cancel --name order --force", 2, "only for the action restart")
	want("ann", "bulk workflows restart --name order --from 1 --force --drop-signals --reason 100%wrong", 0, "1 done")
	awaitsApproval()

	var kept answer.KeptRuns
	var run answer.Workflow
	want("ann", "workflow runs order 7", 0, `1 +\d+ +failed .*rejected.*\n2 +\d+ +running .*restarted from step 1 --force --drop-signals by ann \(100%wrong\)`)
	if err := json.Unmarshal([]byte(want("ann", "workflow runs order 7 --json", 0, "")), &kept); err != nil {
		t.Fatal(err)
	}
	want("ann", fmt.Sprint("workflow history order 7 --run ", kept.Runs[0].Run), 0, `failed.*< signal approve false by web\n +> #3 call \[on_failure\]`)
	want("ann", fmt.Sprint("workflow steps order 7 --json --run ", kept.Runs[0].Run), 0, `"earlier":true`)
	want("ann", "workflow steps order 7 --run 999999", 1, "has no run 999999")

	if err := json.Unmarshal([]byte(want("ann", "workflow describe order 7 --json", 0, `"run_count":2,`)), &run); err != nil {
		t.Fatal(err)
	}
	want("ann", "promise resolve "+run.Promises[0].ID+" true", 0, "")
	want("web", "workflow signal order 7 approve true", 0, "")
	want("web", "workflow describe order 7 --wait", 0, `"web ann"`)
	want("ann", "workflow steps order 7", 0, `restart +#1 .*by ann \(100%wrong\).*promise .*true by ann`)
	want("ann", "workflow restart order 7 --from 2 --force --drop-signals --restart-children", 0, "")
	want("ann", "workflow terminate order 7 --reason enough", 0, "")
	want("ann", "workflow history order 7", 0, `from step 2 --force --drop-signals --restart-children by ann\nterminated by ann \(enough\)`)
	want("ann", "get stock a", 0, "-1")
}
