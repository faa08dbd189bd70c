//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var (
	refundedSale = holdfast.NewWorkflow[int, int]("refunded-sale")
	salePayment  = holdfast.NewWorkflow[int, int]("sale-payment")
)

// refundRig has a sale that calls as many payments as its input says, fails, and refunds them.
type refundRig struct {
	*testing.T
	server  *runningServer
	charges atomic.Int64
}

func (r *refundRig) open(c Config) *runningServer {
	refused := holdfast.NewError("sale_refused", holdfast.Denied)
	c.App = holdfast.NewApp("refunds",
		salePayment.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			return holdfast.Step(ctx, "charge", func(context.Context) (int, error) { return int(r.charges.Add(1)), nil })
		}).Retain(ages),
		refundedSale.Handle(func(ctx *holdfast.WorkflowContext, payments int) (int, error) {
			// The shop is closed only in a stored journal.
			if closed, _ := holdfast.Step(ctx, "look", func(context.Context) (bool, error) { return false, nil }); closed {
				return 0, refused
			}
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
				_, err := holdfast.Step(ctx, "refund", func(context.Context) (int, error) { return 0, nil })
				return err
			})
			for n := range payments {
				_, _ = salePayment.Call(ctx, fmt.Sprint(ctx.ID(), n), 0)
			}
			return 0, refused
		}).Retain(ages))
	r.server = startServer(r.T, c).waitReady()
	return r.server
}

func (r *refundRig) client() *holdfast.ClientContext { return r.server.dialed(r.T).With(r.Context()) }

func (r *refundRig) sell(id string, payments int) { _, _ = refundedSale.Call(r.client(), id, payments) }

// wantCharges restarts a sale, and counts the charges until its end.
func (r *refundRig) wantCharges(id string, answer holdfast.CompletedChildren, want int64) {
	r.Helper()
	before := r.charges.Load()
	if err := refundedSale.RestartWith(r.client(), id, holdfast.RestartOptions{Force: true, CompletedChildren: answer}); err != nil {
		r.Fatal(err)
	}
	_, _ = refundedSale.Result(r.client(), id)
	if got := r.charges.Load() - before; got != want {
		r.Errorf("%s: got %d charges, want %d", id, got, want)
	}
}

func (r *refundRig) wantRefusal(id string, answer holdfast.CompletedChildren, text string) {
	r.Helper()
	err := refundedSale.RestartWith(r.client(), id, holdfast.RestartOptions{CompletedChildren: answer})
	if !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), text) {
		r.Errorf("%s: got %v, want a conflict with %q", id, err, text)
	}
}

// The data has three refunded sales with one payment each. In format 6, "twice" was restarted and has paid again, and
// "noted" was restarted while the shop was closed.
func TestChildThatWasRefundedInFormat6RunsAgain(t *testing.T) {
	t.Parallel()
	r := &refundRig{T: t}
	r.open(Config{DataDir: storedData(t, "refunds-format6")})

	r.wantCharges("once", "", 1)
	r.wantCharges("noted", "", 1)
	r.wantRefusal("twice", "", "sale-payment/twice0 (it has had several runs")
	r.wantCharges("twice", holdfast.RepeatCompleted, 1)
	for _, id := range []string{"once", "twice", "noted"} {
		r.wantCharges(id, "", 1)
	}
	endAll(t, r.server)
}

func TestRefundedChildRunsAgainOnAnotherNode(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	const payments = 16
	r := &refundRig{T: t}
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 4, Groups: 2}
	nodes := []*runningServer{r.open(c), r.open(c)}
	livetest.Eventually(t, "each node has a log group", func() bool {
		members := r.server.clusterStatus().Nodes
		return len(members) == 2 && members[0].Groups == 1 && members[1].Groups == 1
	})
	r.sell("s", payments)
	for _, r.server = range nodes { // one of them does not own the sale
		r.wantCharges("s", "", payments)
	}
	endAll(t, nodes...)
}

// meddlingDoor calls a function before each restart that has a plan.
type meddlingDoor struct {
	translate.Door
	meddle func()
}

func (d meddlingDoor) Do(ctx context.Context, r *msg.Request) msg.Reply {
	if r.Plan != nil {
		d.meddle()
	}
	return d.Door.Do(ctx, r)
}

func TestRefundedChildRunsAgainOnceIfRunsChangeAfterTheyWereRead(t *testing.T) {
	t.Parallel()
	r := &refundRig{T: t}
	r.open(Config{DataDir: t.TempDir(), Partitions: 2})
	r.sell("s", 1)
	restart := func(changes int, changed holdfast.Workflow[int, int], id string) (charges int64, _ *msg.Error) {
		door := meddlingDoor{r.server.gate, func() {
			if changes--; changes >= 0 {
				_ = changed.RestartWith(r.client(), id, holdfast.RestartOptions{Force: true})
				_, _ = changed.Result(r.client(), id)
			}
			r.charges.Store(0)
		}}
		reply := translate.Restart(t.Context(), door, &msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: msg.Ref{Kind: "refunded-sale", Key: "s"}})
		_, _ = refundedSale.Result(r.client(), "s")
		return r.charges.Load(), reply.Err
	}
	if charges, err := restart(1, salePayment, "s0"); charges != 0 || err != nil {
		t.Errorf("after a new payment: got %d charges and %v, want none", charges, err)
	}
	if charges, err := restart(1, refundedSale, "s"); charges != 1 || err != nil {
		t.Errorf("after another refund: got %d charges and %v, want one", charges, err)
	}
	if charges, err := restart(100, refundedSale, "s"); charges != 0 || err == nil || !strings.Contains(err.Message, "pause the run") {
		t.Errorf("with endless changes: got %d charges and %v, want a refusal", charges, err)
	}
	endAll(t, r.server)
}
