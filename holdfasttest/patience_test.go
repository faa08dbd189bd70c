//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

const day = 24 * time.Hour

var (
	diaries    = holdfast.NewEntity[int]("diary")
	jot        = holdfast.NewUpdate[int, int](diaries, "jot")
	jotMonthly = holdfast.NewUpdate[int, int](diaries, "jot-monthly")
	jottings   = holdfast.NewView[int, int]("jottings")
	jotted     = holdfast.NewTopic[int]("jotted")
	doze       = holdfast.NewWorkflow[int, int]("doze") // sleeps for some days, and jots; a negative number waits for a retry instead
	yawn       = holdfast.NewActivity[int, int]("yawn")
)

// diaryApp has a queue, a pool, a view and a topic.
func diaryApp() *holdfast.App {
	q := holdfast.NewQueue("yawns")
	return holdfast.NewApp("diaries", q.Options(holdfast.QueueOptions{Total: holdfast.Limits{Rate: 5, Per: time.Second}}), yawn.InQueue(q, nil),
		holdfast.Index(diaries, jottings, 1, func(_ string, n int, rows *holdfast.Rows[int, int]) { rows.Add("all", n, n) }),
		yawn.Handle(func(ctx context.Context, days int) (int, error) {
			if days < 0 && holdfast.AttemptFrom(ctx).Number == 1 {
				return 0, holdfast.RetryAfter(errors.New("not yet"), time.Hour)
			}
			return 0, nil
		}, holdfast.Pool("sleepers")),
		jot.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			ctx.State += n
			jotted.Publish(ctx, ctx.Key(), n)
			return ctx.State, nil
		}),
		jotMonthly.Handle(func(ctx *holdfast.UpdateContext[int], day int) (int, error) {
			jot.Remind(ctx, "month", holdfast.MonthlyIn("Europe/Berlin", day, "09:00"), 1)
			return 0, nil
		}),
		doze.Handle(func(ctx *holdfast.WorkflowContext, days int) (int, error) {
			_, _ = yawn.Call(ctx, days)
			for range days {
				_ = ctx.Sleep(day)
			}
			return jot.Call(ctx, "k", 1)
		}))
}

func hasJotted(s holdfasttest.State) bool { return len(holdfasttest.Published(s, jotted)) > 0 }

func aloneAndInCluster(t *testing.T, test func(*testing.T, holdfasttest.Option)) {
	t.Run("alone", func(t *testing.T) { test(t, holdfasttest.Faults()) })
	t.Run("cluster", func(t *testing.T) { test(t, holdfasttest.Nodes(3)) })
}

func TestClientContinuesAfterYears(t *testing.T) {
	aloneAndInCluster(t, func(t *testing.T, where holdfasttest.Option) {
		holdfasttest.Run(t, diaryApp(), func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				c = w.UntilAnswered(c)
				_, _ = jotMonthly.Call(c, "k", 29)
				_ = doze.PutSchedule(c, "s", holdfast.MonthlyIn("Asia/Tokyo", 30, "23:30"), 1)
				w.Sleep(c, 25*time.Hour)
				for range 200 {
					w.Sleep(c, 10*time.Minute)
				}
				w.Sleep(c, 3*365*day)
				if got, err := doze.Call(c, "an hour", -1); got != 2*36+1 {
					w.Fatalf("got %d, %v; want two for each month, and one", got, err)
				}
			})
		}, where, holdfasttest.AllFaults(), holdfasttest.Seeds(3))
	})
}

func TestFaultsContinueAfterASleep(t *testing.T) {
	r := recorded(t, diaryApp(), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			w.Sleep(c, 100*day)
			if _, err := jot.Call(c, "k", 1); err != nil {
				w.Fatalf("%v", err)
			}
		})
	}, holdfasttest.Rate(holdfasttest.LostRequest, 1), holdfasttest.Seeds(1))
	if !strings.Contains(r.failure, "100d+00:0") {
		t.Errorf("got %q, want a failure after 100 days", r.failure)
	}
}

func TestPatienceWaitsForTheTimerThatAFailureNames(t *testing.T) {
	type world = holdfasttest.World
	type client = holdfast.ClientContext
	sleeps := func(_ *world, c *client) { _, _ = doze.Submit(c, "d", 9) }
	for name, test := range map[string]struct {
		client func(*world, *client)
		check  func(*world, string, func(holdfasttest.State) bool)
		want   string
	}{
		"eventually": {sleeps, (*world).Eventually, " of doze/d, due at 2026-01-0"},
		"finally":    {sleeps, (*world).Finally, "step 2 of doze/d, due at 2026-01-02T00:00:"},
		"call":       {func(w *world, c *client) { _, _ = doze.Call(w.UntilAnswered(c), "d", 3) }, (*world).Finally, "client 1 waits\nthe next timer is step"},
		"retry":      {func(_ *world, c *client) { _, _ = doze.Submit(c, "d", -1) }, (*world).Finally, "attempt 2 of activity yawn of doze/d"},
		"start":      {func(_ *world, c *client) { _, _ = doze.Submit(c, "d", 0, holdfast.After(5*day)) }, (*world).Finally, "the start of doze/d"},
		"message":    {func(_ *world, c *client) { _, _ = jot.Submit(c, "k", 1, holdfast.After(5*day)) }, (*world).Finally, "the message jot for diary/k"},
		"reminder":   {func(_ *world, c *client) { _, _ = jotMonthly.Call(c, "k", 9) }, (*world).Eventually, "reminder month of diary/k, due at 2026-01-09T08:00:00Z, 8d8h0m0s after"},
		"schedule":   {func(_ *world, c *client) { _ = doze.PutSchedule(c, "s", holdfast.After(5*day), 0) }, (*world).Finally, "schedule doze/s"},
	} {
		prepare := func(w *world) {
			w.Do(func(c *client) { test.client(w, c) })
			test.check(w, "it is jotted", hasJotted)
		}
		t.Run(name, func(t *testing.T) {
			aloneAndInCluster(t, func(t *testing.T, where holdfasttest.Option) {
				if got := recorded(t, diaryApp(), prepare, where).failure; !strings.Contains(got, test.want) || !strings.Contains(got, "Patience") {
					t.Errorf("got %.600q, want a failure with %q", got, test.want)
				}
				holdfasttest.Run(t, diaryApp(), prepare, where, holdfasttest.Patience(10*day), holdfasttest.Seeds(2))
			})
		})
	}
}

func TestFinallyWaitsForNoLaterOrRepeatingTimer(t *testing.T) {
	holdfasttest.Run(t, diaryApp(), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			_, _ = jotMonthly.Call(c, "k", 5)
			_, _ = jot.Submit(c, "k", 1, holdfast.After(11*day))
		})
		w.Finally("nothing is jotted", func(s holdfasttest.State) bool { return !hasJotted(s) })
	}, holdfasttest.Patience(10*day), holdfasttest.Seeds(2))
}

func TestEndlessLoopOfSleepsFails(t *testing.T) {
	t.Setenv("HOLDFAST_SEED", "1")
	r := recorded(t, diaryApp(), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for {
				w.Sleep(c, time.Second)
			}
		})
	})
	if !strings.Contains(r.failure, "end its loop") {
		t.Errorf("got %q, want a failure about the loop", r.failure)
	}
}

func TestTraceAndFailureAreText(t *testing.T) {
	t.Setenv("HOLDFAST_SEED", "1")
	r := recorded(t, diaryApp(), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			_, _ = doze.Call(c, "d", 0)
			_, _ = jottings.Page(c, "all", holdfast.Span[int]{})
			w.Fatalf("got %s", "\x00\xffé")
		})
	})
	text := r.logs.String() + r.failure
	binary := !utf8.ValidString(text) || strings.ContainsFunc(text, func(c rune) bool { return unicode.IsControl(c) && c != '\n' && c != '\t' })
	if binary || !strings.Contains(text, `got \x00\xffé`) || !strings.Contains(text, "queue/yawns") || strings.Contains(text, ", i[") {
		t.Errorf("got %q, want text without the state of the queue", text)
	}
}
