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
