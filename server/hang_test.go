package server

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: descriptions and the log have the reason why a workflow does not continue. Method: a
// whole server, whose app changes at a restart.

var (
	hangRefund = holdfast.NewActivity[int64, int64]("refund")
	hangOrder  = holdfast.NewWorkflow[int64, int64]("refunding")
)

// eventually repeats a request until the answer contains a text.
func (r *runningServer) eventually(path, text string) string {
	r.t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		_, got := r.ask("GET", path, "")
		if strings.Contains(got, text) {
			return got
		}
		if time.Now().After(end) {
			r.t.Fatalf("GET %s: got %s, want %s", path, got, text)
		}
	}
}

func TestWorkflowWithAnUnboundActivityIsParkedUntilItIsBound(t *testing.T) {
	workflow := hangOrder.Handle(func(ctx *holdfast.WorkflowContext, n int64) (int64, error) { return hangRefund.Call(ctx, n) })
	const cure = "activity refund is not bound: add its Handle to the app and restart the server"
	data, log := t.TempDir(), new(livetest.Buffer)
	s := startServer(t, Config{App: holdfast.NewApp("shop", workflow), DataDir: data, Logger: slog.New(slog.NewTextHandler(log, nil))}).waitReady()
	s.expect("POST", "/v1/workflows/refunding/7", "5", 202, "")
	s.eventually("/v1/workflows/refunding/7", `"parked":{"reason":"`+cure)
	s.eventually("/v1/parked", cure)
	s.expect("POST", "/v1/workflows/refunding/other/pause", "", 404, "")
	if list := s.eventually("/v1/workflows/refunding?status=parked", `"id":"7"`); !strings.Contains(list, cure) {
		t.Errorf("the list of parked runs: got %s, want the reason", list)
	}
	if got := log.String(); !strings.Contains(got, cure) || !strings.Contains(got, "key=7") {
		t.Errorf("the log has no line about the run: %s", got)
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	bound := hangRefund.Handle(func(_ context.Context, n int64) (int64, error) { return 2 * n, nil })
	s = startServer(t, Config{App: holdfast.NewApp("shop", workflow, bound), DataDir: data}).waitReady()
	s.eventually("/v1/workflows/refunding/7", `"result":10`)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

type hangState struct{ N int64 }

var (
	hangStock   = holdfast.NewEntity[hangState]("hang-stock")
	hangTake    = holdfast.NewUpdate[int64, int64](hangStock, "take")
	hangPay     = holdfast.NewActivity[int64, int64]("hang-pay")
	hangMany    = holdfast.NewWorkflow[int64, int64]("hang-many")
	hangApprove = holdfast.NewSignal[bool](hangMany, "approve")
	hangChild   = holdfast.NewWorkflow[int64, int64]("hang-child")
	hangHolder  = holdfast.NewWorkflow[int64, int64]("hang-holder")
	hangWaiter  = holdfast.NewWorkflow[int64, int64]("hang-waiter")
)

// hangApp has a workflow that waits for a step of every kind. None of them ends.
func hangApp() *holdfast.App {
	forever := func(ctx *holdfast.WorkflowContext, _ int64) (int64, error) { return 0, ctx.Sleep(time.Hour) }
	apples := func(int64) []holdfast.Ref { return []holdfast.Ref{hangStock.Ref("apples")} }
	return holdfast.NewApp("hang",
		hangTake.Handle(func(ctx *holdfast.UpdateContext[hangState], n int64) (int64, error) { return n, nil }),
		hangPay.Handle(func(context.Context, int64) (int64, error) { return 0, errors.New("the bank is closed") }),
		hangChild.Handle(func(*holdfast.WorkflowContext, int64) (int64, error) { panic("not today") }),
		hangHolder.Handle(forever).Locks(apples),
		hangWaiter.Handle(forever).Locks(apples),
		hangMany.Handle(func(ctx *holdfast.WorkflowContext, n int64) (int64, error) {
			hangPay.Start(ctx, n)
			hangTake.Start(ctx, "apples", n)
			hangChild.Start(ctx, "c", n)
			ctx.Timer(time.Hour)
			holdfast.NewPromise[bool](ctx)
			_, err := hangApprove.Receive(ctx).Await(ctx)
			return n, err
		}))
}

// hung has the members of a description that the tests check.
type hung struct {
	Pending []client.PendingStep
	Total   int    `json:"pending_total"`
	Next    string `json:"pending_next"`
}

func TestDescriptionHasTheReasonForEachPendingStep(t *testing.T) {
	s := startServer(t, Config{App: hangApp(), DataDir: t.TempDir()}).waitReady()
	s.expect("POST", "/v1/workflows/hang-holder/h", "1", 202, "")
	s.eventually("/v1/locks", `"id":"h"`)
	s.expect("POST", "/v1/workflows/hang-many/m", "1", 202, "")
	s.expect("POST", "/v1/workflows/hang-waiter/w", "1", 202, "")
	s.eventually("/v1/workflows/hang-many/m", "the bank is closed")
	s.eventually("/v1/workflows/hang-many/m", "not today")
	text := s.eventually("/v1/workflows/hang-many/m", `"locked"`)
	var got hung
	if err := json.Unmarshal([]byte(text), &got); err != nil || len(got.Pending) != 6 || got.Total != 6 || got.Next != "" {
		t.Fatalf("got %s, error %v, want six steps", text, err)
	}
	pay, take, child, timer, promise, signal := got.Pending[0], got.Pending[1], got.Pending[2], got.Pending[3], got.Pending[4], got.Pending[5]
	if pay.Kind != "activity" || pay.Name != "hang-pay" || pay.Attempt < 2 || pay.LastError == nil || pay.LastError.Message != "the bank is closed" {
		t.Errorf("activity: got %+v", pay)
	}
	if take.Kind != "call" || take.Name != "take" || *take.Target != (client.Ref{Kind: "hang-stock", Key: "apples"}) || len(take.Holders) != 1 || take.Holders[0].ID != "h" {
		t.Errorf("call: got %+v", take)
	}
	if child.Kind != "child" || *child.Target != (client.Ref{Kind: "hang-child", Key: "c"}) || child.State != "parked" || !strings.Contains(child.Reason, "not today") {
		t.Errorf("child: got %+v", child)
	}
	if timer.Kind != "timer" || time.Until(timer.Due) < 50*time.Minute || timer.Since.IsZero() {
		t.Errorf("timer: got %+v", timer)
	}
	if promise.Kind != "promise" || promise.Promise == "" || signal.Kind != "signal" || signal.Name != "approve" {
		t.Errorf("promise and signal: got %+v and %+v", promise, signal)
	}

	s.eventually("/v1/workflows/hang-waiter/w", `"kind":"lock"`)
	lock := s.eventually("/v1/workflows/hang-waiter/w", `"target":{"kind":"hang-stock","key":"apples"}`)
	if !strings.Contains(lock, `"holders":[{"workflow":"hang-holder","id":"h"`) {
		t.Errorf("lock: got %s, want the holder", lock)
	}
	s.eventually("/v1/workflows/hang-many/m/history", `"pending_total":6`)
	status, err := hangMany.Status(s.Client().With(t.Context()), "m")
	if err != nil || status.PendingTotal != 6 || len(status.Pending) != 6 || status.Pending[1].Holders[0].ID != "h" {
		t.Errorf("in process: got %+v, error %v", status, err)
	}
	text = s.eventually("/v1/workflows/hang-many/m?limit=2&after=1", `"pending_next":"3"`)
	if err := json.Unmarshal([]byte(text), &got); err != nil || len(got.Pending) != 2 || got.Pending[0].Step != 2 || got.Total != 6 {
		t.Errorf("a page: got %s", text)
	}
	if err := s.end(); err != nil {
		t.Error(err)
	}
}
