package crashtest_test

import (
	"context"
	"errors"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var _ = fulltest.Waiting()

type tally struct{ N, Process int }

var (
	tallies = holdfast.NewEntity[tally]("tally")
	add     = holdfast.NewUpdate[int, int](tallies, "add")

	// Code that takes a while, and code that ends its process.
	rest     = holdfast.NewUpdate[holdfast.Void, holdfast.Void](tallies, "rest")
	exit     = holdfast.NewUpdate[holdfast.Void, holdfast.Void](tallies, "exit")
	order    = holdfast.NewUpdate[string, holdfast.Void](tallies, "order")
	nap      = holdfast.NewActivity[string, holdfast.Void]("nap")
	overflow = holdfast.NewActivity[string, holdfast.Void]("overflow")
	journey  = holdfast.NewWorkflow[string, holdfast.Void]("journey")
)

// innocentTime is the duration of innocent code. Code that starts at the same time ends the
// process sooner.
const innocentTime = 2 * time.Second

func TestMain(m *testing.M) {
	crashtest.Main(m, holdfast.NewApp("tally",
		add.Handle(func(ctx *holdfast.UpdateContext[tally], n int) (int, error) {
			ctx.State.N += n
			ctx.State.Process = os.Getpid()
			return ctx.State.Process, nil
		}),
		rest.Handle(func(ctx *holdfast.UpdateContext[tally], _ holdfast.Void) (holdfast.Void, error) {
			time.Sleep(innocentTime)
			ctx.State.N++
			return holdfast.Void{}, nil
		}),
		exit.Handle(func(*holdfast.UpdateContext[tally], holdfast.Void) (holdfast.Void, error) {
			os.Exit(3)
			return holdfast.Void{}, nil
		}),
		order.Handle(func(ctx *holdfast.UpdateContext[tally], activity string) (holdfast.Void, error) {
			if activity == "overflow" {
				overflow.Send(ctx, ctx.Key())
			} else {
				nap.Send(ctx, ctx.Key())
			}
			return holdfast.Void{}, nil
		}),
		nap.Handle(func(ctx context.Context, key string) (holdfast.Void, error) {
			time.Sleep(innocentTime)
			_, err := add.Call(holdfast.ClientFrom(ctx), key, 1)
			return holdfast.Void{}, err
		}),
		overflow.Handle(func(context.Context, string) (holdfast.Void, error) {
			debug.SetMaxStack(1 << 20)
			return holdfast.Void{}, deeper(0)
		}),
		journey.Handle(func(ctx *holdfast.WorkflowContext, key string) (holdfast.Void, error) {
			_, err := holdfast.Step(ctx, "rest", func(context.Context) (holdfast.Void, error) {
				if key == "culprit" {
					os.Exit(3)
				}
				time.Sleep(innocentTime)
				return holdfast.Void{}, nil
			})
			if err != nil {
				return holdfast.Void{}, err
			}
			_, err = add.Call(ctx, key, 1)
			return holdfast.Void{}, err
		}),
	))
}

func deeper(n int) error { return errors.Join(deeper(n+1), nil) }

func TestClientContinuesWhenTheProcessIsKilled(t *testing.T) {
	s := crashtest.Start(t, 1)
	c := s.Client()
	processes := map[int]bool{}
	for n := range 4 {
		process, err := add.Call(c, "a", 1)
		if err != nil {
			t.Fatal(err)
		}
		if processes[process] {
			t.Errorf("process %d serves again after %d kills", process, n)
		}
		processes[process] = true
		s.Kill()
	}
	got := 0
	more := func(int) {
		if _, err := add.Submit(c, "a", 1); err != nil {
			t.Error(err)
		}
	}
	s.Survive(3, more, "the additions are there", func() bool {
		state, _, err := tallies.Inspect(c, "a")
		got = state.N
		return err == nil && got >= 7
	})
	if got != 7 {
		t.Errorf("got %d, want 7", got)
	}
}
