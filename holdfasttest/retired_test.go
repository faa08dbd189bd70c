//go:build integration

package holdfasttest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// retiring has the handles of an app whose second version lacks the workflow old and the kind cart.
type retiring struct {
	carts         holdfast.Entity[string, int]
	fill, release holdfast.Update[string, int, int, int]
	old, next     holdfast.Workflow[int, int]
	parent        holdfast.Workflow[int, bool]
	first, second *holdfast.App
}

func newRetiring() retiring {
	customers, narrow := holdfast.NewAffinity[string]("customer"), holdfast.NewQueue("narrow")
	carts, profiles := holdfast.NewEntityIn[int](customers, "cart"), holdfast.NewEntityIn[int](customers, "profile")
	fill, release := holdfast.NewUpdate[int, int](carts, "fill"), holdfast.NewUpdate[int, int](profiles, "release")
	old, next, parent := holdfast.NewWorkflow[int, int]("old"), holdfast.NewWorkflow[int, int]("next"), holdfast.NewWorkflow[int, bool]("parent")
	lockCart := func(int) []holdfast.Ref { return []holdfast.Ref{customers.Ref("ann")} }
	kept := func(number int) []holdfast.Part {
		return []holdfast.Part{
			narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), next.InQueue(narrow, nil),
			next.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 7, nil }).Locks(lockCart),
			release.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return number, nil }),
			parent.Handle(func(ctx *holdfast.WorkflowContext, _ int) (bool, error) {
				_, err := old.Call(ctx, "h", 0)
				return errors.Is(err, holdfast.ErrCancelled), nil
			}),
		}
	}
	first := holdfast.NewApp("shop", append(kept(1), old.InQueue(narrow, nil),
		fill.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { ctx.State = n; return n, nil }),
		old.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			return holdfast.NewPromise[int](ctx).Await(ctx)
		}).Locks(lockCart))...)
	return retiring{carts, fill, release, old, next, parent, first, holdfast.NewApp("shop", kept(2)...)}
}

// TestOperatorEndsWorkWhoseCodeIsGone removes a workflow whose run has a permit, a lock and a caller, and a kind with
// an affinity. Worlds that deploy before that run has begun, or only at their end, are not counted.
func TestOperatorEndsWorkWhoseCodeIsGone(t *testing.T) {
	r := newRetiring()
	for _, nodes := range []int{1, 3} {
		checked := 0
		holdfasttest.Run(t, r.first, func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				c = w.UntilAnswered(c)
				must := func(what string, err error) {
					if err != nil {
						w.Fatalf("%s: %v", what, err)
					}
				}
				deployed := func() bool { number, _ := r.release.Call(c, "other", 0); return number == 2 }
				if _, _ = r.fill.Call(c, "ann", 3); deployed() {
					return
				}
				_, _ = r.parent.Submit(c, "p", 0)
				if w.Sleep(c, time.Minute); deployed() {
					_ = r.old.Terminate(c, "h") // its start may have been under way
					w.Sleep(c, time.Minute)
					_ = r.parent.Terminate(c, "p")
					return
				}
				_, _ = r.next.Submit(c, "n", 0)
				for polls := 0; !deployed(); polls++ {
					if polls == 200 {
						_ = r.old.Terminate(c, "h")
						return
					}
				}
				must("pause", r.old.Pause(c, "h"))
				must("resume", r.old.Resume(c, "h"))
				must("cancel", r.old.Cancel(c, "h"))
				must("terminate", r.old.Terminate(c, "h"))
				if got, err := r.next.Result(c, "n"); got != 7 {
					w.Fatalf("the next run in the queue: got %d, %v", got, err)
				}
				if cancelled, err := r.parent.Result(c, "p"); !cancelled {
					w.Fatalf("the caller has not got the error: %v", err)
				}
				if state, _, err := r.carts.Inspect(c, "ann"); state != 3 {
					w.Fatalf("the cart: got %d, %v", state, err)
				}
				must("delete", r.carts.Delete(c, "ann"))
				if exists, err := r.carts.Exists(c, "ann"); exists || err != nil {
					w.Fatalf("the deleted cart: got %v, %v", exists, err)
				}
				checked++
			})
		}, holdfasttest.Seeds(24), holdfasttest.Nodes(nodes), holdfasttest.Faults(holdfasttest.Crash, holdfasttest.LostAnswer),
			holdfasttest.Upgrades(r.second))
		if checked == 0 {
			t.Errorf("%d nodes: no world has deployed while the run was open", nodes)
		}
	}
}
