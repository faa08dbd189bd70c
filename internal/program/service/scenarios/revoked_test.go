//go:build integration

package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: no update is lost when a child is terminated or restarted under the lock of its parent.
// Method: a request that adds 10 comes late, while another run reads till a, waits and writes it.

// additions has the kinds of requests under a lock that change till a.
var additions = map[string]chore{
	"call": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		return d.add.Call(ctx, "a", relay{Amount: 10})
	},
	"message": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		d.add.Send(ctx, "a", relay{Amount: 10})
		return 0, nil
	},
	"event": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		err := d.raised.Raise(ctx, []string{"a"})
		return 0, err
	},
	"tail call": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		return d.add.Tail(ctx, "a", relay{Amount: 10})
	},
}

// afterAnHour returns a chore that keeps its keys for an hour before it goes on.
func afterAnHour(next chore) chore {
	return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		if err := ctx.Sleep(time.Hour); err != nil {
			return 0, err
		}
		return next(d, ctx)
	}
}

// watchTill returns how much till a has grown in two hours.
func watchTill(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
	before, first := d.get.Call(ctx, "a", holdfast.None)
	slept := ctx.Sleep(2 * time.Hour)
	after, second := d.get.Call(ctx, "a", holdfast.None)
	return after - before, errors.Join(first, slept, second)
}

// delegate calls a child that continues without it.
func delegate(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
	return d.run.Call(ctx, "late", locking("late", "a"), holdfast.OnParentClose(holdfast.AbandonChild))
}

func TestChildrenOfAStoppedChildChangeNothingBesideItsSibling(t *testing.T) {
	a := []string{"a"}
	for name, add := range additions {
		for _, child := range []errand{{Do: "delegate", Locks: a}, {Do: "delegate", Requires: a}} {
			for _, op := range []msg.Operation{msg.OperationTerminate, msg.OperationRestart} {
				f := newFamily(t, "a", map[string]chore{"parent": startInOrder(child, locking("watch", "a")),
					"delegate": delegate, "late": afterAnHour(add), "watch": watchTill})
				stop := ask(op, f.d.run.Ref("1"), "", "")
				if op == msg.OperationRestart {
					stop.Restart = msg.RestartForce
					stop.Payload.Body = []byte(`{"Do":"watch","Locks":["a"]}`)
				}
				if err := f.request(stop).Err; err != nil {
					t.Fatal(err)
				}
				f.pass(time.Minute)
				f.start()
				f.pass(5 * time.Hour)
				if got := f.result("p"); got != "completed 0" {
					t.Errorf("%s below %+v, %v: got %s, want the sibling to see no change", name, child, op, got)
				}
				if got := f.result("late"); name != "message" && got != "failed" {
					t.Errorf("%s below %+v, %v: the late run is %s, want it to fail", name, child, op, got)
				}
			}
		}
	}
}

func TestLastRequestOfATerminatedChildPrecedesItsParentAndItsSibling(t *testing.T) {
	parents := map[string]func(id string) chore{
		"sibling": func(id string) chore {
			return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				d.run.Start(ctx, id, locking("late", "a"), holdfast.OnParentClose(holdfast.AbandonChild))
				if err := ctx.Sleep(time.Second); err != nil {
					return 0, err
				}
				return d.run.Call(ctx, "next", locking("watch", "a"))
			}
		},
		"parent": func(id string) chore {
			return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				if _, err := d.run.Call(ctx, id, locking("late", "a")); !errors.Is(err, holdfast.ErrCancelled) {
					return 0, errors.Join(err, errors.New("the child was not terminated"))
				}
				return watchTill(d, ctx)
			}
		},
	}
	for name, add := range additions {
		for next, parent := range parents {
			for n := range 4 { // for other partitions
				id := fmt.Sprint("child", n)
				f := newFamily(t, "a", map[string]chore{"parent": parent(id), "late": afterAnHour(add), "watch": watchTill})
				f.delays = func(m *msg.Message) bool { return m.Sender.Key == id && m.Target.Key == "a" }
				f.pass(time.Hour)
				f.request(ask(msg.OperationTerminate, f.d.run.Ref(id), "", ""))
				f.pass(time.Minute)
				f.work, f.delays = append(f.work, f.held...), nil
				f.pass(5 * time.Hour)
				if got := f.result("p"); got != "completed 0" {
					t.Errorf("%s of %s: got %s, want its %s to see no change", name, id, got, next)
				}
			}
		}
	}
}

func TestTailCallOfATerminatedChildWaitsForTheHolder(t *testing.T) {
	chores := map[string]chore{"watch": watchTill, "increment": increment,
		"parent": startInOrder(locking("late", "a", "b"), locking("watch", "a")),
		"late": afterAnHour(func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Call(ctx, "b", relay{Amount: -10, Next: []string{"a"}})
		})}
	d := newDepository(chores)
	f := family{newPlant(t, 0, d.parts...), d}
	f.holding = "add"
	f.request(d.errandOf(msg.OperationSubmit, "p", locking("parent", "a", "b")))
	f.pass(time.Hour + time.Minute)
	f.request(ask(msg.OperationTerminate, d.run.Ref("1"), "", ""))
	f.pass(time.Minute)
	f.work, f.holding = append(f.work, f.held...), ""
	f.pass(5 * time.Hour)
	f.request(d.errandOf(msg.OperationSubmit, "q", locking("increment", "a")))
	f.pass(time.Minute)
	if got := f.result("p") + ", " + f.result("q"); got != "completed 0, completed 11" {
		t.Errorf("got %s, want the sibling to see no change, and the next holder to see the tail call", got)
	}
}

func TestRestartKeepsNoLentKeysBesideAPendingChild(t *testing.T) {
	f := newFamily(t, "a", map[string]chore{"parent": startInOrder(locking("delegate", "a")),
		"delegate": delegate, "late": afterAnHour(increment)})
	restart := ask(msg.OperationRestart, f.d.run.Ref("1"), "", "")
	restart.Steps = []msg.StepNumber{2}
	if err := f.request(restart).Err; err == nil || !strings.Contains(err.Message, "restart from step 1") {
		t.Errorf("got %v, want the advice to restart from step 1", err)
	}
}

func TestRestartOfAChildLetsItsChildCompensateFirst(t *testing.T) {
	f := newFamily(t, "a", map[string]chore{"parent": startInOrder(locking("delegate", "a")), "delegate": delegate,
		"late": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			n, err := d.add.Call(ctx, "a", relay{Amount: 10})
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
				_, failure := d.add.Call(ctx, "a", relay{Amount: -10})
				return failure
			})
			return n, errors.Join(err, ctx.Sleep(time.Hour))
		}})
	restart := ask(msg.OperationRestart, f.d.run.Ref("1"), "", "")
	restart.Restart = msg.RestartChildren
	if err := f.request(restart).Err; err == nil || !strings.Contains(err.Message, "errand/late could not compensate") {
		t.Fatalf("got %v, want a refusal that names the open child", err)
	}
	f.request(ask(msg.OperationPause, f.d.run.Ref("1"), "", ""))
	f.request(ask(msg.OperationCancel, f.d.run.Ref("late"), "", ""))
	f.pass(time.Minute)
	if err := f.request(restart).Err; err == nil || strings.Contains(err.Message, "could not compensate") {
		t.Fatalf("got %v, want a refusal only for the repeats", err)
	}
	restart.Restart |= msg.RestartForce
	if err := f.request(restart).Err; err != nil {
		t.Fatal(err)
	}
	f.pass(5 * time.Hour)
	if got := f.result("p"); got != "completed 10" {
		t.Errorf("got %s, want one addition to remain", got)
	}
}

func TestRevokedRunDoesNotWaitForItsTailCall(t *testing.T) {
	keys := []string{"a", "b"}
	d := newDepository(map[string]chore{"watch": watchTill, "increment": increment,
		"delegate": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.run.Call(ctx, "late", locking("late", keys...))
		},
		"parent": startInOrder(errand{Do: "delegate", Requires: keys}, errand{Do: "cousin", Requires: keys}),
		"cousin": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.run.Call(ctx, "next", locking("watch", "a"))
		},
		"late": afterAnHour(func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Call(ctx, "b", relay{Amount: -10, Next: []string{"a"}})
		})})
	f := family{newPlant(t, 0, d.parts...), d}
	f.holding = "add"
	f.request(d.errandOf(msg.OperationSubmit, "p", locking("parent", keys...)))
	f.pass(time.Hour + time.Minute)
	f.request(ask(msg.OperationTerminate, d.run.Ref("1"), "", ""))
	f.pass(time.Minute)
	f.work, f.holding = append(f.work, f.held...), ""
	f.pass(time.Minute)
	f.start()
	f.pass(5 * time.Hour)
	f.request(d.errandOf(msg.OperationSubmit, "q", locking("increment", "a")))
	f.pass(time.Minute)
	if got := f.result("p") + ", " + f.result("q"); got != "completed 0, completed 11" {
		t.Errorf("got %s, want the cousin to see no change, and the next holder to see the tail call once", got)
	}
}
