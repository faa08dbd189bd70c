//go:build integration

package holdfasttest_test

// These tests check that the request of an activity takes effect once, in worlds with faults.

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var errBookBusy = holdfast.NewError("book_busy", holdfast.Exhausted)

func TestOwnClientOfAnActivityMakesEachRequestOnce(t *testing.T) {
	wantNotesOnce(t, "[x x] []", func(ctx context.Context, _ func(string, int) error) error {
		own := holdfast.NewClient(client.FromContext(ctx))
		for range 2 {
			if _, err := noteDown.Call(own.With(ctx), "a", "x"); err != nil {
				return err
			}
		}
		if holdfast.AttemptFrom(ctx).Number == 1 {
			return errInterrupted
		}
		return nil
	})
}

// runNoting runs an activity with a book that may refuse, and checks its error and the notes after a wait.
func runNoting(t *testing.T, refuse func(now time.Time) error, activity func(context.Context) error, wait time.Duration, check func(notes string, err error) bool) {
	t.Helper()
	app := holdfast.NewApp("notes",
		noteDown.Handle(func(ctx *holdfast.UpdateContext[[]string], note string) (int, error) {
			ctx.State = append(ctx.State, note)
			return len(ctx.State), refuse(ctx.Now())
		}),
		readNotes.Handle(func(ctx *holdfast.ReadContext[[]string], _ holdfast.Void) ([]string, error) { return ctx.State, nil }),
		restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return echoed.Call(ctx, "") }),
		echoed.Handle(func(ctx context.Context, _ string) (string, error) { return "", activity(ctx) }))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			patient := w.UntilAnswered(c)
			if _, err := restarted.Submit(patient, "r", 0); err != nil {
				w.Fatalf("start: %v", err)
			}
			w.Sleep(c, wait)

			_, ran := restarted.Result(patient, "r")
			notes, err := readNotes.Call(patient, "a", holdfast.None)
			if err != nil || !check(strings.Join(notes, ""), ran) {
				w.Fatalf("got the notes %v (%v), and the run has ended with %v", notes, err, ran)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(8, 100)))
}

func noteInBook(ctx context.Context, note string) error {
	_, err := noteDown.Call(holdfast.ClientFrom(ctx), "a", note)
	return err
}

func TestOutageOfDaysRepeatsNoRequest(t *testing.T) {
	runNoting(t, func(time.Time) error { return nil }, func(ctx context.Context) error {
		err := noteInBook(ctx, "a")
		if err == nil && holdfast.AttemptFrom(ctx).Number <= 84 {
			return holdfast.RetryAfter(errInterrupted, time.Hour)
		}
		return err
	}, 84*time.Hour, func(notes string, err error) bool { return notes == "a" && err == nil })
}

func TestActivityThatCallsAgainAfterLaterBooksOnce(t *testing.T) {
	oftenBusy := func(now time.Time) error {
		if now.UnixMicro()%2 == 0 {
			return holdfast.RetryAfter(errBookBusy, time.Second)
		}
		return nil
	}
	runNoting(t, oftenBusy, func(ctx context.Context) error {
		for note := range strings.SplitSeq("aab", "") {
			err := noteInBook(ctx, note)
			for errors.Is(err, errBookBusy) {
				err = noteInBook(ctx, note)
			}
			if err != nil {
				return err
			}
		}
		if holdfast.AttemptFrom(ctx).Number < 4 {
			return errInterrupted
		}
		return nil
	}, time.Minute, func(notes string, err error) bool { return notes == "aab" && err == nil })
}

func TestStoredRefusalEndsAnActivity(t *testing.T) {
	runNoting(t, func(time.Time) error { return errBookBusy }, func(ctx context.Context) error { return noteInBook(ctx, "a") },
		time.Minute, func(notes string, err error) bool {
			return notes == "" && errors.Is(err, errBookBusy) && strings.Contains(err.Error(), "RetryAfter")
		})
}

func TestLoopThatHasLostAnEqualRequestFails(t *testing.T) {
	const rounds = 5
	var failures int
	runNoting(t, func(time.Time) error { return nil }, func(ctx context.Context) error {
		for done, _ := holdfast.HeartbeatDetail[int](ctx); done < rounds; done++ {
			if err := errors.Join(noteInBook(ctx, "a"), holdfast.Heartbeat(ctx, done+1)); err != nil {
				return err
			}
			if done == 0 {
				return errInterrupted
			}
		}
		return nil
	}, time.Minute, func(notes string, err error) bool {
		if errors.Is(err, holdfast.ErrUnprocessable) {
			failures++
			return strings.Contains(err.Error(), "has lost a request")
		}
		return err == nil && len(notes) == rounds
	})
	if failures == 0 {
		t.Error("no world has lost a request")
	}
}

// cancelledConn answers as a server's client does if its context has ended. A simulation has no goroutine that could end one.
type cancelledConn struct{}

func (cancelledConn) Invoke(context.Context, client.Request) (client.Reply, error) {
	return client.Reply{}, &client.Error{Code: holdfast.ErrCancelled.Code, Class: uint8(holdfast.ErrCancelled.Class), Unknown: true}
}

func TestCancelledCallHidesNoTransientError(t *testing.T) {
	runNoting(t, func(time.Time) error { return nil }, func(ctx context.Context) error {
		if holdfast.AttemptFrom(ctx).Number > 2 {
			return noteInBook(ctx, "a")
		}

		// An errgroup cancels the calls of its other members.
		group, cancel := context.WithCancel(ctx)
		cancel()
		_, cancelled := readNotes.Call(holdfast.NewClient(cancelledConn{}).With(group), "a", holdfast.None)
		return errors.Join(cancelled, errInterrupted)
	}, time.Minute, func(notes string, err error) bool { return notes == "a" && err == nil })
}

func TestStartThatIsRepeatedAfterAFullBacklogBeginsOneRun(t *testing.T) {
	narrow, job := holdfast.NewQueue("narrow"), holdfast.NewWorkflow[string, int]("job")
	insist := holdfast.NewActivity[holdfast.Void, string]("insist")
	var refusals int
	parts := holdfast.Parts{
		narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
		job.InQueue(narrow, func(string) holdfast.Ticket { return holdfast.Ticket{} }),
		job.Handle(func(ctx *holdfast.WorkflowContext, note string) (int, error) {
			if note == "" {
				return 0, ctx.Sleep(10 * time.Minute)
			}
			return noteDown.Call(ctx, "a", note)
		}),
		restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return insist.Call(ctx, holdfast.None) }),

		// The first attempt makes room between its two starts, and the later ones would find the first key free.
		insist.Handle(func(ctx context.Context, _ holdfast.Void) (string, error) {
			c := holdfast.ClientFrom(ctx)
			_, err := job.Submit(c, "", "x")
			if errors.Is(err, holdfast.ErrResourceExhausted) {
				refusals++
				_, _ = job.Terminate(c, "waiting"), job.Terminate(c, "running") // An earlier attempt may have done so.
				_, err = job.Submit(c, "", "x")
			}
			if err != nil || holdfast.AttemptFrom(ctx).Number < 4 {
				return "", errors.Join(err, errInterrupted)
			}
			return "", nil
		}),
	}

	runRestarts(t, parts, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, running := job.Submit(c, "running", "")
		_, waiting := job.Submit(c, "waiting", "")
		_, ran := restarted.Call(c, "r", 0)
		w.Sleep(c, time.Hour)
		notes, unread := readNotes.Call(c, "a", holdfast.None)
		if err := errors.Join(running, waiting, ran, unread); err != nil || len(notes) != 1 {
			w.Fatalf("got the notes %q and %v, want those of one run", notes, err)
		}
	})
	if refusals == 0 {
		t.Error("no world had a full backlog")
	}
}
