//go:build integration

package holdfasttest_test

// These tests check the ids and idempotency keys that outlive a restart or a retry, in worlds with faults.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// payUntil is a step that fails before a time. Its result and its error have the token.
func payUntil(ctx *holdfast.WorkflowContext, mended time.Time, token string) (string, error) {
	broken := ctx.Now().Before(mended)
	return holdfast.Step(ctx, "pay", func(context.Context) (string, error) {
		if broken {
			return "", errFirst.Withf("token %s", token)
		}
		return token, nil
	})
}

func TestRestartKeepsTheValuesOfAFailedStepOnly(t *testing.T) {
	workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		mended := ctx.Now().Add(90 * time.Minute)
		if _, err := echoed.Call(ctx, ctx.NewID()); err != nil {
			return "", err
		}
		return payUntil(ctx, mended, fmt.Sprint(ctx.NewID(), ctx.Rand().Uint64()))
	})
	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, first := restarted.Call(c, "r", 0)
		if !errors.Is(first, errFirst) {
			w.Fatalf("the first run: %v", first)
		}
		again := func(from uint64) (string, error) {
			if err := restartAfterCrashes(c, "r", holdfast.RestartOptions{From: from}); err != nil {
				w.Fatalf("restart from %d: %v", from, err)
			}
			return restarted.Result(c, "r")
		}
		if _, second := again(holdfast.FailedStep); second == nil || second.Error() != first.Error() {
			w.Fatalf("got %v, want %v again", second, first)
		}
		w.Sleep(c, 2*time.Hour)
		token, err := again(holdfast.FailedStep)
		if err != nil || !strings.HasSuffix(first.Error(), "token "+token) {
			w.Fatalf("got %q, %v; want the token of %v", token, err, first)
		}
		if other, err := again(2); err != nil || other[:32] == token[:32] || other[32:] == token[32:] {
			w.Fatalf("the repeat of a successful step got %q, %v; want other values than %q", other, err, token)
		}
	})
}

func TestRestartRenewsAnIDOnlyIfItNamesTheFailedChild(t *testing.T) {
	const plain, named, child = 0, 1, 2
	workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, mode int) (string, error) {
		if mode == child {
			return "", errFirst
		}
		token, id := ctx.NewID(), ""
		if mode == named {
			id = "child-" + token[:12]
		}
		_, err := restarted.Call(ctx, id, child)
		return "", errors.Join(err, errFirst.Withf("token %s", token))
	})
	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for _, mode := range []int{plain, named} {
			id := fmt.Sprint("r", mode)
			_, first := restarted.Call(c, id, mode)
			if err := restarted.RestartWith(c, id, holdfast.RestartOptions{From: 1, Force: true}); err != nil || first == nil {
				w.Fatalf("got %v, and %v from the restart", first, err)
			}
			if _, second := restarted.Result(c, id); second == nil || (second.Error() == first.Error()) != (mode == plain) {
				w.Fatalf("mode %d: got %v, and after the restart %v", mode, first, second)
			}
		}
	})
}

var errInterrupted = errors.New("interrupted")

// wantNotesOnce runs an activity that writes notes, and compares the notebooks "a" and "b".
func wantNotesOnce(t *testing.T, want string, activity func(ctx context.Context, write func(book string, note int) error) error, opts ...holdfasttest.Option) {
	t.Helper()
	if opts == nil {
		opts = []holdfasttest.Option{holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(8, 100))}
	}
	app := holdfast.NewApp("notes",
		noteDown.Handle(func(ctx *holdfast.UpdateContext[[]string], note string) (int, error) {
			ctx.State = append(ctx.State, note)
			return len(ctx.State), nil
		}),
		readNotes.Handle(func(ctx *holdfast.ReadContext[[]string], _ holdfast.Void) ([]string, error) { return ctx.State, nil }),
		restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return echoed.Call(ctx, "") }),
		echoed.Handle(func(ctx context.Context, _ string) (string, error) {
			return "", activity(ctx, func(book string, note int) error {
				_, err := noteDown.Call(holdfast.ClientFrom(ctx), book, fmt.Sprint(note))
				return err
			})
		}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			_, ran := restarted.Call(c, "r", 0)
			a, errA := readNotes.Call(c, "a", holdfast.None)
			b, errB := readNotes.Call(c, "b", holdfast.None)
			if got, err := fmt.Sprint(a, b), errors.Join(ran, errA, errB); got != want || err != nil {
				w.Fatalf("got %s, %v; want %s", got, err, want)
			}
		})
	}, opts...)
}

func TestLoopWithEqualRequestsContinuesFromAHeartbeat(t *testing.T) {
	wantNotesOnce(t, "[1 1 1 1 1 1 1 1 1 1] []", func(ctx context.Context, write func(string, int) error) error {
		for done, _ := holdfast.HeartbeatDetail[int](ctx); done < 10; done++ {
			if err := errors.Join(write("a", 1), holdfast.Heartbeat(ctx, done+1)); err != nil {
				return err
			}
			if done == 4 {
				return errInterrupted
			}
		}
		return nil
	}, holdfasttest.Seeds(1))
}

func TestOwnKeysTellASetupFromALoopWithEqualRequests(t *testing.T) {
	wantNotesOnce(t, "[1 1 1 1 1] []", func(ctx context.Context, _ func(string, int) error) error {
		write := func(name any) error {
			key := holdfast.IdempotencyKey(fmt.Sprint(holdfast.AttemptFrom(ctx).ID, "/", name))
			_, err := noteDown.Call(holdfast.ClientFrom(ctx), "a", "1", key)
			return err
		}
		done, _ := holdfast.HeartbeatDetail[int](ctx)
		if err := write("setup"); err != nil || done == 4 {
			return err
		}
		return errors.Join(write(done), holdfast.Heartbeat(ctx, done+1), errInterrupted)
	})
}

func TestSetupAfterTheDetailIsDoneOnce(t *testing.T) {
	wantNotesOnce(t, "[1 1 2] []", func(ctx context.Context, write func(string, int) error) error {
		done, _ := holdfast.HeartbeatDetail[int](ctx)
		err := errors.Join(holdfast.Heartbeat(ctx, done+1), write("a", 1), write("a", 1), holdfast.Heartbeat(ctx, done+2),
			write("a", 2), holdfast.Heartbeat(ctx, done+3))
		if holdfast.AttemptFrom(ctx).Number < 3 {
			return errInterrupted
		}
		return err
	})
}

func TestActivityThatContinuesFromAHeartbeatMakesEachRequestOnce(t *testing.T) {
	wantNotesOnce(t, "[0 1 2 3 4 5 6 7 8 9] [0]", func(ctx context.Context, write func(string, int) error) error {
		if err := write("b", 0); err != nil {
			return err
		}
		done, _ := holdfast.HeartbeatDetail[int](ctx)
		for ; done < 10; done++ {
			// The heartbeats between the even numbers repeat the detail, so an attempt may go back by two requests.
			if err := errors.Join(holdfast.Heartbeat(ctx, done/2*2), write("a", done)); err != nil {
				return err
			}
			if done == 2*holdfast.AttemptFrom(ctx).Number+1 {
				return errInterrupted
			}
		}
		return nil
	})
}

func TestActivityThatIgnoresItsHeartbeatsMakesEachRequestOnce(t *testing.T) {
	wantNotesOnce(t, "[0 1 2] []", func(ctx context.Context, write func(string, int) error) error {
		for n := range 3 {
			if err := errors.Join(write("a", n), holdfast.Heartbeat(ctx, n)); err != nil {
				return err
			}
			if n == holdfast.AttemptFrom(ctx).Number {
				return errInterrupted
			}
		}
		return nil
	})
}

func TestAttemptsMayCallTheirTargetsInAnyOrder(t *testing.T) {
	wantNotesOnce(t, "[1] [1]", func(ctx context.Context, _ func(string, int) error) error {
		c, books := holdfast.ClientFrom(ctx), []string{"a", "b"}
		first := holdfast.AttemptFrom(ctx).Number == 1
		if first {
			slices.Reverse(books)
		}
		for _, book := range books {
			if _, err := noteDown.Call(c, book, "1"); err != nil {
				return err
			}
		}
		if first {
			return errInterrupted
		}
		return nil
	})
}
