//go:build integration

package scenarios

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the locks of lent keys neither block children that could work, nor get in the way of an operator.
// Method: families of runs in a plant, where the order of all requests is fixed.

// family is a plant in which the run "p" holds a key and has started its children.
type family struct {
	*plant
	d *depository
}

func newFamily(t *testing.T, key string, chores map[string]chore) family {
	chores["increment"] = increment
	chores["stall"] = func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		if _, err := d.add.Call(ctx, key, relay{Amount: 10}); err != nil {
			return 0, err
		}
		if _, err := d.proceed.Receive(ctx).Await(ctx); err != nil {
			return 0, err
		}
		return d.get.Call(ctx, key, holdfast.None)
	}
	d := newDepository(chores)
	f := family{newPlant(t, 0, d.parts...), d}
	f.request(d.errandOf(msg.OperationSubmit, "p", locking("parent", key)))
	f.pass(time.Minute)
	return f
}

// pass runs everything that is due within a time.
func (f family) pass(d time.Duration) {
	end := f.now.Add(d)
	f.runUntil(func() bool { return len(f.work) == 0 && (f.nextDue() == 0 || f.nextDue() > end) })
}

// result returns the status and the output of a run.
func (f family) result(id string) string {
	w := f.request(ask(msg.OperationDescribe, f.d.run.Ref(id), "", "")).Workflow
	return strings.TrimSpace(w.Status.String() + " " + string(w.Output.Body))
}

// startInOrder returns a chore that starts the children "1", "2" and so on, with a second between them, and awaits the last one.
func startInOrder(children ...errand) chore {
	return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		var last *holdfast.Future[int]
		for n, child := range children {
			last = d.run.Start(ctx, string(rune('1'+n)), child, holdfast.OnParentClose(holdfast.AbandonChild))
			if err := ctx.Sleep(time.Second); err != nil {
				return 0, err
			}
		}
		return last.Await(ctx)
	}
}

func TestWaitingSiblingDoesNotSeparateChildrenWithRequires(t *testing.T) {
	a := []string{"a"}
	for _, between := range []errand{{Do: "look", Locks: a}, {Do: "look", Shares: a}} {
		f := newFamily(t, "a", map[string]chore{
			"parent": startInOrder(errand{Do: "stall", Requires: a}, between, errand{Do: "greet", Requires: a}),
			"look":   func(d *depository, ctx *holdfast.WorkflowContext) (int, error) { return d.look(ctx, "a") },
			"greet": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				d.proceed.Send(ctx, "1", holdfast.None)
				return increment(d, ctx)
			}})
		if got := f.result("p") + ", " + f.result("2"); got != "completed 11, completed 11" {
			t.Errorf("%+v: got %s, want the parent and that sibling to complete with 11", between, got)
		}
	}
}

func TestChildKeepsItsKeysOverARestartFromAStep(t *testing.T) {
	a := []string{"a"}
	for _, child := range []errand{{Do: "stall", Locks: a}, {Do: "stall", Requires: a}} {
		f := newFamily(t, "a", map[string]chore{"parent": startInOrder(child, locking("increment", "a"))})
		for _, attempt := range []string{"first", "second"} {
			restart := ask(msg.OperationRestart, f.d.run.Ref("1"), "", "")
			restart.Steps, restart.Identity.IdempotencyKey = []msg.StepNumber{3}, attempt
			if err := f.request(restart).Err; err != nil {
				t.Fatalf("%+v: %v", child, err)
			}
			f.start()
			f.pass(time.Minute)
		}
		f.request(ask(msg.OperationSubmit, f.d.run.Ref("1"), "proceed", ""))
		f.pass(time.Minute)
		if got := f.result("1") + ", " + f.result("p"); got != "completed 10, completed 11" {
			t.Errorf("%+v: got %s, want one addition of 10, and then the sibling's", child, got)
		}
	}
}

func TestRestartKeepsNoLockThatAChildHasGivenBack(t *testing.T) {
	f := newFamily(t, "a", map[string]chore{"parent": startInOrder(locking("wait", "a")),
		"wait": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			_, err := awaitSignal(d, ctx)
			return 0, errors.Join(err, ctx.Sleep(time.Hour))
		}})
	for _, when := range []string{"without its keys", "after its second lock"} {
		restart := ask(msg.OperationRestart, f.d.run.Ref("1"), "", "")
		restart.Steps, restart.Identity.IdempotencyKey = []msg.StepNumber{2}, when
		if err := f.request(restart).Err; err == nil || !strings.Contains(err.Message, "restart from step 1") {
			t.Errorf("%s: got %v, want the advice to restart from step 1", when, err)
		}
		f.request(ask(msg.OperationSubmit, f.d.run.Ref("1"), "proceed", ""))
		f.pass(time.Minute)
	}
}

func TestTerminatedChildFreesItsKeyFromItsStuckChildren(t *testing.T) {
	below := func(id string, child errand) chore {
		return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.run.Call(ctx, id, child, holdfast.OnParentClose(holdfast.AbandonChild))
		}
	}
	f := newFamily(t, "a", map[string]chore{"parent": startInOrder(locking("first", "a"), locking("second", "a")),
		"first": below("stuck", locking("stall", "a")), "second": below("cousin", locking("increment", "a"))})
	f.request(ask(msg.OperationTerminate, f.d.run.Ref("1"), "", ""))
	f.pass(time.Minute)
	if got := f.result("stuck") + ", " + f.result("p"); got != "running, completed 11" {
		t.Errorf("got %s, want the parent to complete with 11 beside the stuck run", got)
	}
}

func TestLentKeyOfTheLongestKeyIsAValidKey(t *testing.T) {
	key := "x" + strings.Repeat("€", (msg.KeyBytesMax-1)/3)
	f := newFamily(t, key, map[string]chore{"parent": startInOrder(locking("stall", key))})
	count := 0
	for _, p := range f.partitions {
		for _, k := range p.Tables().Locks.Locks("", 0) {
			count++
			if err := msg.ValidKey(k.Ref.Key); err != nil {
				t.Errorf("an operator cannot release a lock: %v", err)
			}
		}
	}
	if count != 2 {
		t.Errorf("got %d locks, want the key and the lent key", count)
	}
}
