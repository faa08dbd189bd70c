//go:build integration

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: a cycle through the function of an activity is broken, and no other wait is. Method: the run of an errand
// calls one activity, whose function does what its input says.

var (
	errand  = holdfast.NewWorkflow[string, string]("errand")
	guarded = holdfast.NewWorkflow[string, string]("guarded") // an errand under the lock of the front door
	courier = holdfast.NewActivity[string, string]("courier")
	inquiry = holdfast.NewRequest[holdfast.Void, holdfast.Void](errand, "inquiry")
	peek    = holdfast.NewRead[holdfast.Void, int](doors, "peek")
)

// couriers counts the refused calls of one world.
type couriers struct{ refused int }

func (s *couriers) carry(ctx context.Context, order string) (_ string, err error) {
	c := holdfast.ClientFrom(ctx)
	switch verb, rest, _ := strings.Cut(order, " "); verb {
	case "late": // when all runs have begun
		_ = world.Sleep(ctx, 5*time.Second)
		fallthrough
	case "call":
		_, err = errand.Call(c, "", rest)
	case "await":
		_, err = errand.Result(c, rest)
	case "ask":
		_, err = inquiry.Call(c, rest, holdfast.None)
	case "knock":
		_, err = knock.Call(c, "front", holdfast.None)
	case "peek":
		_, err = peek.Call(c, "front", holdfast.None)
	case "rest":
		err = world.Sleep(ctx, 5*time.Minute)
	}
	if errors.Is(err, holdfast.ErrWouldDeadlock) {
		s.refused++
	}
	return "done", err
}

func runErrand(ctx *holdfast.WorkflowContext, order string) (said string, err error) {
	switch verb, rest, _ := strings.Cut(order, " "); verb {
	case "child":
		said, err = errand.Call(ctx, "", rest)
	case "sleep":
		courier.Start(ctx, rest)
		said, err = "done", ctx.Sleep(5*time.Minute)
	case "reply": // while its activity waits
		carried := courier.Start(ctx, rest)
		if err = replyLate(ctx); err == nil {
			said, err = carried.Await(ctx)
		}
	case "finish":
		holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) { return courier.Call(ctx, rest) })
		errand.Send(ctx, "", "rest")
		said, err = "done", ctx.Finish()
	default:
		said, err = courier.Call(ctx, order)
	}
	if errors.Is(err, holdfast.ErrWouldDeadlock) {
		return "refused", nil
	}
	return said, err
}

func replyLate(ctx *holdfast.WorkflowContext) error {
	asked, err := inquiry.Receive(ctx).Await(ctx)
	if err != nil {
		return err
	}
	err = ctx.Sleep(5 * time.Minute)
	asked.Reply(ctx, holdfast.None, nil)
	return err
}

func (s *couriers) program(parts holdfast.Parts) program.Program {
	return holdfast.NewApp("errands", parts, errand.Handle(runErrand),
		guarded.Handle(runErrand).Locks(func(string) []holdfast.Ref { return []holdfast.Ref{doors.Ref("front")} }),
		peek.Handle(func(*holdfast.ReadContext[int], holdfast.Void) (int, error) { return 0, nil }),
		knock.Handle(func(*holdfast.UpdateContext[int], holdfast.Void) (holdfast.Void, error) { return holdfast.None, nil })).Program()
}

func TestOnlyCyclesThroughActivitiesAreBroken(t *testing.T) {
	var s couriers
	plain := holdfast.Parts{courier.Handle(s.carry)}
	pooled := holdfast.Parts{courier.Handle(s.carry, holdfast.Pool("bikes"))}
	permits := func(count int) holdfast.Parts {
		return holdfast.Parts{plain, q.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: count}}), courier.InQueue(q, nil)}
	}
	many := func(count int) string { return strings.Repeat(",late nothing", count)[1:] }
	for _, c := range []struct {
		name    string
		parts   holdfast.Parts
		flow    holdfast.Workflow[string, string]
		orders  string
		want    string
		refuses bool
	}{
		{"its permit", permits(1), errand, "call nothing", "done", true},
		{"its permit, behind children", permits(1), errand, "call child child nothing", "done", true},
		{"its permit, with a backlog", permits(1), errand, many(20), "done", true},
		{"all of many permits", permits(32), errand, many(32), "done", true},
		{"the end of a run that waits in Finish", plain, errand, "finish await 0", "done", false},
		{"all slots, of separate runs", pooled, errand, many(3), "done", true},
		{"a permit that will be free", permits(2), errand, "rest,call nothing", "done", false},
		{"all slots", pooled, errand, "call call nothing", "done", true},
		{"a slot that will be free", pooled, errand, "rest,call nothing", "done", false},
		{"the lock of its run", plain, guarded, "knock", "refused", true},
		{"the lock of its run, to read", plain, guarded, "peek", "refused", true},
		{"the lock of its run, on a worker", pooled, guarded, "knock", "refused", true},
		{"the end of a run that sleeps", plain, errand, "sleep await 0", "done", false},
		{"the end of its run", plain, errand, "await 0", "refused", true},
		{"a reply of its run", plain, errand, "ask 0", "refused", true},
		{"a reply of its parent, on a worker", pooled, errand, "child ask 0", "refused", true},
		{"a reply that will come", plain, errand, "reply ask 0", "done", false},
		{"the end of its parent", plain, errand, "child await 0", "refused", true},
		{"the permit of its run", holdfast.Parts{plain, q.Options(one), errand.InQueue(q, nil)}, errand, "call nothing", "refused", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if strings.Count(c.orders, ",") > 30 {
				fulltest.Slow(t, "its searches are large")
			}
			refused := 0 // in all worlds, because a crash can also end a cycle
			simulateProgram(t, func() program.Program { return s.program(c.parts) }, func(o operator) {
				s.refused = 0
				orders := strings.Split(c.orders, ",")
				for n, order := range orders {
					o.must(func() error { _, err := c.flow.Submit(o.door, fmt.Sprint(n), order); return err })
				}
				for n, order := range orders {
					var got string
					o.must(func() (err error) { got, err = c.flow.Result(o.door, fmt.Sprint(n)); return err })
					if got != c.want {
						o.world.Fail("%s: got %q, want %q", order, got, c.want)
					}
				}
				refused += s.refused
			})
			if refused > 0 != c.refuses {
				t.Errorf("got %d refused calls, want some: %v", refused, c.refuses)
			}
		})
	}
}

func TestCauseFollowsTheCallOfAnActivity(t *testing.T) {
	var s couriers
	simulateProgram(t, func() program.Program { return s.program(holdfast.Parts{courier.Handle(s.carry)}) }, func(o operator) {
		o.must(func() error { _, err := errand.Submit(o.door, "slow", "rest"); return err })
		o.must(func() error { return errand.Pause(o.door, "slow") })
		o.must(func() error { _, err := errand.Submit(o.door, "next", "await slow"); return err })
		o.await("the cause", func() bool {
			return o.describe("errand/next").Cause.String() == "waits in the activity courier for errand/slow, which is paused"
		})
		o.must(func() error { return errand.Resume(o.door, "slow") })
	})
}
