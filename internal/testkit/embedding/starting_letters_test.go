//go:build integration

package embedding

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a starting signal that a run has left as a dead letter takes effect once, by a restart or by its redelivery,
// in its order and with its headers.

const (
	restartMailbox = "POST /v1/workflows/mailbox/1/restart"
	redeliverMail  = "POST /v1/bulk/dead-letters/redeliver?kind=mailbox&until=0s"
)

// strictMailbox writes a signal into the diary after its work, and fails with the work of "bad" until that is mended.
// The signal "gather" passes on those that arrive within a second.
func strictMailbox(mended *atomic.Bool) *holdfast.App {
	return mailApp(func(ctx flow) error {
		for next := mail.Receive(ctx); next.Ready(ctx); next = mail.Receive(ctx) {
			text, _, _ := strings.Cut(must(next.Await(ctx)), " ")
			if err := ctx.Sleep(time.Second); err != nil {
				return err
			}
			if text == "gather" {
				return errorOf(mailbox.Tail(ctx, ctx.ID(), holdfast.None))
			}
			if _, err := work.Call(ctx, text); err != nil {
				return err
			}
			write.Send(ctx, ctx.ID(), text+tenantOf(ctx.Context()))
		}
		return nil
	}, work.Handle(func(_ context.Context, text string) (string, error) {
		if text == "bad" && !mended.Load() {
			return "", errDeclined
		}
		return "", nil
	}))
}

// failsAtBad starts a strict mailbox, lets it fail with these signals, and mends it.
func (r *rig) failsAtBad(texts ...string) (app *holdfast.App) {
	var mended atomic.Bool
	app = strictMailbox(&mended)
	r.start(app).mailAll(texts...)
	is(r.t, errorOf(mailbox.Result(r.c, "1")), errDeclined)
	mended.Store(true)
	return app
}

// letterIDs returns the IDs of the dead letters, the oldest first.
func (r *rig) letterIDs() (ids []string) {
	for _, found := range regexp.MustCompile(`"id":"(\w{32})"`).FindAllStringSubmatch(r.send("GET /v1/dead-letters?limit=1000&order=oldest", ""), -1) {
		ids = append(ids, found[1])
	}
	return ids
}

func TestRestartOrDeadLetterDeliversAStartingSignalButNeverBoth(t *testing.T) {
	for name, c := range map[string]struct {
		discards      []int // before the restart
		options       string
		restart, rest string // the diary after the restart, and the rest after a redelivery
	}{
		"from the failed step":        {nil, "?from=failed", "a bad c d c", ""},
		"from an earlier step":        {nil, "?from=1", "a a bad c d c", ""},
		"after one was discarded":     {[]int{0}, "?from=failed", "a bad d c", ""},
		"after all were discarded":    {[]int{0, 1, 2}, "?from=failed", "a bad", ""},
		"without the later signals":   {nil, "?from=failed&drop_signals=true", "a bad", "c d c"},
		"from the beginning":          {nil, "", "a", "c d c"},
		"from there, after a discard": {[]int{1}, "", "a", "c c"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				app := r.failsAtBad("a", "bad", "c", "d", "c")
				lacks(t, r.send("GET /v1/workflows/mailbox/1", ""), "buried")
				ids := r.letterIDs()
				equal(t, len(ids), 3)
				for _, n := range c.discards {
					matches(t, r.send("DELETE /v1/dead-letters/"+ids[n], ""), "^20")
				}
				r.stop()

				matches(t, r.start(app).send(restartMailbox+"?force=true"+strings.Replace(c.options, "?", "&", 1), ""), "^202")
				r.wantDiary(strings.Fields(c.restart)...)
				equal(t, r.deadLetters(), len(strings.Fields(c.rest)))

				matches(t, r.send(redeliverMail, ""), "^200")
				r.wantDiary(strings.Fields(c.restart + " " + c.rest)...)
			})
		})
	}
}

// repartitioned stops the server of a directory, and starts one on a copy with another number of partitions.
func (r *rig) repartitioned(app *holdfast.App, dir string, partitions int) {
	r.stop()
	to := r.t.TempDir()
	output, problems := command(r.t, fmt.Sprint("repartition --partitions ", partitions, " --data ", dir, " --to ", to))
	matches(r.t, output+problems, "placed anew")
	r.start(app, func(c *server.Config) { c.DataDir = to })
}

func TestRestartFindsItsDeadLettersAfterARepartition(t *testing.T) {
	for _, partitions := range []int{1, 3, 7} {
		inBubble(t, func(t *testing.T, r *rig) {
			var mended atomic.Bool
			app, dir := strictMailbox(&mended), t.TempDir()
			r.start(app, inDirectory(dir)).mailAll("bad", "b", "c", "d")
			is(t, errorOf(mailbox.Result(r.c, "1")), errDeclined)
			mended.Store(true)

			r.repartitioned(app, dir, partitions)
			matches(t, r.send("DELETE /v1/dead-letters/"+r.letterIDs()[1], ""), "^20")
			matches(t, r.send(restartMailbox+"?from=failed", ""), "^202")

			r.wantDiary("bad", "b", "d")
			equal(t, r.deadLetters(), 0)
		})
	}
}

// Runs of two partitions can have the same index, and keep it when they move into one partition.
func TestRunsThatARepartitionHasMergedKeepTheirOwnDeadLetters(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := mailApp(func(ctx flow) error { return errorOf(approve.Receive(ctx).Await(ctx)) })
		dir, ids := t.TempDir(), numbersBelow(20)
		r.start(app, inDirectory(dir))
		letters, indexes := 0, map[string]bool{}
		for n, id := range ids {
			for range n%3 + 1 { // Equal numbers of records would keep the partitions out of step.
				is(t, mail.Submit(r.c, id, "unread"), nil)
				time.Sleep(time.Second)
				letters++
			}
			indexes[regexp.MustCompile(`"run":\d+`).FindString(r.send("GET /v1/workflows/mailbox/"+id, ""))] = true
		}
		if len(indexes) == len(ids) {
			t.Fatalf("got the runs %v, want two with the same index", indexes)
		}

		r.repartitioned(app, dir, 1)
		for _, id := range ids {
			is(t, approve.Submit(r.c, id, ""), nil)
			must(mailbox.Result(r.c, id))
		}

		equal(t, len(slices.Compact(slices.Sorted(slices.Values(r.letterIDs())))), letters)
	})
}

func TestRedeliveredSignalIsBeyondTheReachOfARestart(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.failsAtBad("bad", "b", "c")
		matches(t, r.send("POST /v1/dead-letters/"+r.letterIDs()[0]+"/redeliver", ""), "^20")
		r.wantDiary("b")

		matches(t, r.send(restartMailbox+"?from=failed", ""), "^409")
		matches(t, r.send(redeliverMail, ""), "^200")
		r.wantDiary("b", "c")
	})
}

// The ballast leaves most signals outside the journal, and a part of the dead letters has room for only ten of them.
func TestRestartDeliversTheSignalsOfAllPartsOfTheDeadLetters(t *testing.T) {
	for _, ballast := range []int{0, 100_000} {
		inBubble(t, func(t *testing.T, r *rig) {
			numbers := numbersBelow(120)
			texts := []string{"gather", "bad"}
			for _, text := range numbers {
				texts = append(texts, text+" "+strings.Repeat("x", ballast))
			}
			r.failsAtBad(texts...)
			time.Sleep(time.Second)
			matches(t, r.send("DELETE /v1/dead-letters/"+r.letterIDs()[3], ""), "^20")

			matches(t, r.send(restartMailbox+"?from=failed", ""), "^202")
			must(mailbox.Result(r.c, "1"))
			r.wantDiary(slices.Concat([]string{"bad"}, numbers[:3], numbers[4:])...)
			equal(t, r.deadLetters(), 0)
		})
	}
}

// A pass that fails in its first turn leaves carried signals that no turn has got.
func TestRestartLeavesACarriedSignalToItsDeadLetter(t *testing.T) {
	for options, wantLetters := range map[string]bool{"?from=failed": false, "?force=true": true} {
		inBubble(t, func(t *testing.T, r *rig) {
			var mended atomic.Bool
			r.start(mailApp(func(ctx flow) error {
				return takeReady(ctx, func(text string) error {
					switch {
					case text == "gather":
						is(t, ctx.Sleep(time.Second), nil)
						return errorOf(mailbox.Tail(ctx, ctx.ID(), holdfast.None))
					case text == "bad" && !mended.Load():
						return errDeclined
					}
					return nil
				})
			}))
			r.mailAll("gather")
			time.Sleep(time.Millisecond)
			r.mailAll("bad")
			for range 4 { // these fill the first turn
				r.mailAll("large " + strings.Repeat("x", 1<<20))
			}
			r.mailAll("x", "y", "z")
			is(t, errorOf(mailbox.Result(r.c, "1")), errDeclined)
			mended.Store(true)
			time.Sleep(time.Second)
			matches(t, r.send("DELETE /v1/dead-letters/"+r.letterIDs()[5], ""), "^20")

			matches(t, r.send(restartMailbox+options, ""), "^202")
			must(mailbox.Result(r.c, "1"))
			equal(t, r.deadLetters() > 0, wantLetters)
			matches(t, r.send(redeliverMail, ""), "^200")
			time.Sleep(time.Minute)
			matches(t, strings.Join(must(entries.Call(r.c, "1", holdfast.None)), " "), "^gather bad( large){4} x z$")
		})
	}
}

func TestRedeliveredStartingSignalsKeepTheirOrderAndTheirHeaders(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(strictMailbox(new(atomic.Bool)))
		is(t, mail.Submit(r.c, "1", "first", tenant("@ann")), nil)
		var want []string
		for _, text := range numbersBelow(40) {
			is(t, mail.Submit(r.c, "1", text, tenant("@bob")), nil)
			want = append(want, text+"@bob")
		}
		is(t, mailbox.Cancel(r.c, "1"), nil)
		is(t, errorOf(mailbox.Result(r.c, "1")), holdfast.ErrCancelled)

		matches(t, r.send(redeliverMail, ""), "^200")
		r.wantDiary(want...)
	})
}

func TestRestartAndItsDeadLettersStayTogetherUnderFaults(t *testing.T) {
	app := mailApp(func(ctx flow) error {
		if _, err := approve.Receive(ctx).Await(ctx); err != nil {
			return err
		}
		if marks, err := touch.Call(ctx, "runs", ""); err != nil || marks == "x" {
			return errDeclined
		}
		return onlyWrites(ctx)
	}, touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
		ctx.State += "x"
		return ctx.State, nil
	}))
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			want := numbersBelow(4)
			for _, text := range want {
				is(t, mail.Submit(c, "1", text, holdfast.IdempotencyKey(text)), nil)
			}
			is(t, approve.Submit(c, "1", "", holdfast.IdempotencyKey("go")), nil)
			is(t, errorOf(mailbox.Result(c, "1")), errDeclined)

			is(t, mailbox.RestartWith(c, "1", holdfast.RestartOptions{From: 1, Force: true}), nil)
			var got []string
			for len(got) < len(want) {
				w.Sleep(c, time.Minute)
				got = must(entries.Call(c, "1", holdfast.None))
			}
			if !slices.Equal(got, want) {
				w.Fatalf("got %q, want %q", got, want)
			}
		})
		w.Finally("no signal is a dead letter", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == 0 })
	}
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults())
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults(), holdfasttest.Nodes(2), holdfasttest.Seeds(5))
}

func TestRestartFromTheBeginningWarnsOfStartingSignalsOnlyIfItMayDropThem(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.failsAtBad("a", "bad", "buried")
		lacks(t, r.send(restartMailbox+"?dry_run=true", ""), "dropped_signals")
	})

	waiting := inDirectory(goldentest.Format7(t, "mailbox-waiting")) // Its run has got two starting signals.
	r := newRig(t).start(mailApp(func(ctx flow) error { return errorOf(approve.Receive(ctx).Await(ctx)) }), onLoopback, waiting)
	livetest.Eventually(t, "the warning", func() bool {
		return strings.Contains(r.command("workflow restart mailbox 1 --dry-run"), "2 starting signals would be dropped")
	})
	lacks(t, r.send(restartMailbox+"?dry_run=true&from=1", ""), "dropped_signals")
}
