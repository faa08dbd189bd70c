package holdfasttest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: the Go API of queues, from the declaration to the grant. Method: small apps in simulated worlds.

var (
	post       = holdfast.NewQueue("post")
	stamp      = holdfast.NewActivity[holdfast.Ticket, int]("stamp")
	letter     = holdfast.NewWorkflow[holdfast.Ticket, time.Time]("letter")
	postbox    = holdfast.NewEntity[int]("postbox")
	dropLetter = holdfast.NewUpdate[holdfast.Ticket, holdfast.Void](postbox, "drop")
)

func ownTicket(t holdfast.Ticket) holdfast.Ticket {
	if t.Key == "panic" {
		panic("no such tenant")
	}
	return t
}

// postOffice has letters that return the time at which they were stamped.
func postOffice(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("post", holdfast.Parts(parts),
		stamp.Handle(func(context.Context, holdfast.Ticket) (int, error) { return 1, nil }),
		dropLetter.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], t holdfast.Ticket) error {
			stamp.Send(ctx, t)
			return nil
		})),
		letter.Handle(func(ctx *holdfast.WorkflowContext, t holdfast.Ticket) (time.Time, error) {
			if t.Key == "sent" {
				stamp.Send(ctx, t)
				return ctx.Now(), nil
			}
			var options []holdfast.ActivityOption
			if t.Key == "local" {
				options = append(options, holdfast.Local())
			}
			_, err := stamp.Call(ctx, t, options...)
			return ctx.Now(), err
		}))
}

var hourly = holdfast.Limits{Rate: 1, Per: time.Hour}

func TestQueuedRunsStartByPriorityAndAtTheRate(t *testing.T) {
	app := postOffice(post.Options(holdfast.QueueOptions{Total: holdfast.Limits{Rate: 1, Per: time.Hour, Backlog: 3}}), letter.InQueue(post, ownTicket))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			var runs []holdfast.Invocation[time.Time]
			for i, priority := range []int{0, 0, 2, 1, 9} {
				run, err := letter.Submit(c, fmt.Sprint(i), holdfast.Ticket{Priority: priority})
				if errors.Is(err, holdfast.ErrResourceExhausted) != (i == 4) {
					w.Fatalf("start %d: got %v, want a refusal only of the last", i, err)
				}
				runs = append(runs, run)
			}
			w.Sleep(c, 4*time.Hour)
			var last time.Time
			for _, i := range []int{0, 2, 3, 1} {
				at, err := runs[i].Await(c)
				if err != nil || at.Sub(last) < 59*time.Minute {
					w.Fatalf("run %d: got %v and %v, want an hour after %v", i, at, err, last)
				}
				last = at
			}
		})
	}, holdfasttest.Seeds(2))
}

func TestAllWaysToStartAnActivityGetATicket(t *testing.T) {
	long := strings.Repeat("ü", 600)
	app := postOffice(post.Options(holdfast.QueueOptions{PerKey: hourly}), stamp.InQueue(post, ownTicket))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			for i := range 3 {
				_, called := letter.Submit(c, fmt.Sprint("a", i), holdfast.Ticket{Key: long})
				_, sent := letter.Submit(c, fmt.Sprint("b", i), holdfast.Ticket{Key: "sent"})
				_, dropped := dropLetter.Call(c, "box", holdfast.Ticket{Key: "dropped"})
				if err := errors.Join(called, sent, dropped); err != nil {
					w.Fatalf("%v", err)
				}
			}
			w.Sleep(c, time.Minute)
			for _, key := range []string{long, "sent", "dropped"} {
				if s, err := post.Status(c, key); err != nil || s.Waiting != 2 || s.Limits != hourly || s.Oldest.IsZero() {
					w.Fatalf("key %.10s: got %+v and %v, want two waiting tickets", key, s, err)
				}
			}
			if err := post.SetLimits(c, long, holdfast.Limits{Weight: 2}); err != nil {
				w.Fatalf("%v", err)
			}
			w.Sleep(c, time.Minute)
			if s, err := post.Status(c, ""); err != nil || s.Waiting != 4 || s.Running != 0 {
				w.Fatalf("got %+v and %v, want four waiting tickets", s, err)
			}
			if err := post.SetLimits(c, "", holdfast.Limits{Rate: 1}); !errors.Is(err, holdfast.ErrInvalidArgument) {
				w.Fatalf("a rate without Per: got %v", err)
			}
			if _, err := dropLetter.Call(c, "box", holdfast.Ticket{Key: "panic"}); !errors.Is(err, holdfast.ErrPanic) {
				w.Fatalf("a ticket function that panics: got %v", err)
			}
			w.Sleep(c, 3*time.Hour)
		})
	}, holdfasttest.Seeds(2))
}

func TestDebounceSupersedesTheOlderRun(t *testing.T) {
	app := postOffice(post.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Debounce: time.Minute}}), letter.InQueue(post, nil))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			older, _ := letter.Submit(c, "1", holdfast.Ticket{})
			_, newer := letter.Call(c, "2", holdfast.Ticket{})
			if _, err := older.Await(c); !errors.Is(err, holdfast.ErrSuperseded) || newer != nil {
				w.Fatalf("got %v and %v, want ErrSuperseded and nil", err, newer)
			}
		})
	}, holdfasttest.Seeds(2))
}

func TestDeploymentsAddAndRemoveQueuesDuringRuns(t *testing.T) {
	limits := post.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Rate: 1, Per: time.Second}})
	plain, activities, runs := postOffice(), postOffice(limits, stamp.InQueue(post, ownTicket)), postOffice(limits, letter.InQueue(post, ownTicket))
	for _, versions := range [][]*holdfast.App{{plain, activities, plain}, {runs, plain}} {
		holdfasttest.Run(t, versions[0], func(w *holdfasttest.World) {
			for i := range 4 {
				w.Do(func(c *holdfast.ClientContext) {
					if _, err := letter.Call(w.UntilAnswered(c), fmt.Sprint(i), holdfast.Ticket{}); err != nil {
						w.Fatalf("%v", err)
					}
				})
			}
		}, holdfasttest.AllFaults(), holdfasttest.Seeds(5), holdfasttest.Upgrades(versions[1:]...))
	}
}

func TestMistakesOfCodeInAQueueParkTheRun(t *testing.T) {
	for _, c := range []struct {
		queued    holdfast.Part
		key, want string
	}{
		{stamp.InQueue(post, ownTicket), "panic", "panic in the ticket function of activity stamp: no such tenant"},
		{letter.InQueue(post, ownTicket), "panic", "panic in the ticket function of workflow letter: no such tenant"},
		{stamp.InQueue(post, ownTicket), "local", "it is Local and in queue post"},
	} {
		r := recorded(t, postOffice(c.queued), func(w *holdfasttest.World) {
			w.Do(func(client *holdfast.ClientContext) { _, _ = letter.Call(client, "1", holdfast.Ticket{Key: c.key}) })
		}, holdfasttest.Seeds(1))
		if !strings.Contains(r.failure, c.want) {
			t.Errorf("got %q, want %q", r.failure, c.want)
		}
	}
}

func TestValidateFindsMistakesOfQueues(t *testing.T) {
	limits := func(total, perKey holdfast.Limits) holdfast.Part {
		return post.Options(holdfast.QueueOptions{Total: total, PerKey: perKey})
	}
	none, quick := holdfast.Limits{}, holdfast.NewActivity[int, int]("quick")
	for want, parts := range map[string]holdfast.Parts{
		"Total: concurrency is -1":         {limits(holdfast.Limits{Concurrency: -1}, none)},
		"PerKey: rate is 5 without per":    {limits(none, holdfast.Limits{Rate: 5})},
		"per is 1ns":                       {limits(none, holdfast.Limits{Rate: 5, Per: 1})},
		"limits of keys":                   {limits(holdfast.Limits{Weight: 2}, none)},
		"want at least the debounce":       {limits(none, holdfast.Limits{Debounce: time.Hour, DebounceMax: time.Second})},
		"options are set twice":            {limits(none, none), limits(none, none)},
		"queue post is declared twice":     {limits(none, none), stamp.InQueue(holdfast.NewQueue("post"), nil)},
		`queue "a/b": the name`:            {stamp.InQueue(holdfast.NewQueue("a/b"), nil)},
		"its Queue is a zero value":        {stamp.InQueue(holdfast.Queue{}, nil)},
		"Workflow is a zero value":         {holdfast.Workflow[int, int]{}.InQueue(post, nil)},
		"into a queue twice":               {stamp.InQueue(post, nil), stamp.InQueue(post, nil)},
		"activity stamp and workflow lett": {stamp.InQueue(post, nil), letter.InQueue(post, nil)},
		"in queue post but not bound":      {quick.InQueue(post, nil)},
		"it is Local and in queue post":    {quick.InQueue(post, nil), quick.Handle(func(context.Context, int) (int, error) { return 0, nil }, holdfast.Local())},
	} {
		if err := fmt.Sprint(postOffice(parts).Validate()); !strings.Contains(err, want) || !strings.Contains(err, "queue_test.go:") || strings.Contains(err, "\n") {
			t.Errorf("got %v, want only %q, with its line", err, want)
		}
	}
}
