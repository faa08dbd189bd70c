//go:build integration

package embedding

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a signal with StartsRun gets a run, however its arrival and the end of the last run fall. The family mailboxes
// of package runs has more programs.

type void = holdfast.Void

var (
	mailbox = holdfast.NewWorkflow[void, void]("mailbox")
	mail    = holdfast.NewSignal[string](mailbox, "mail", holdfast.StartsRun(), holdfast.Alias("letter"))
	approve = holdfast.NewSignal[string](mailbox, "approve")
	inquire = holdfast.NewRequest[string, string](mailbox, "inquire")

	diaries = holdfast.NewEntity[[]string]("diary")
	write   = holdfast.NewUpdate[string, void](diaries, "write")
	entries = holdfast.NewRead[void, []string](diaries, "entries")

	keepsDiary = holdfast.Parts{
		write.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], text string) error {
			ctx.State = append(ctx.State, text)
			return nil
		})),
		entries.Handle(func(ctx *holdfast.ReadContext[[]string], _ void) ([]string, error) { return ctx.State, nil }),
	}
)

// mailApp returns an app whose mailbox has this function, and writes into the diary of its ID.
func mailApp(function func(ctx flow) error, parts ...holdfast.Part) *holdfast.App {
	return appOf(keepsDiary, holdfast.Parts(parts), mailbox.Handle(func(ctx flow, none void) (void, error) { return none, function(ctx) }))
}

// takeReady calls handle for each signal, until none is ready. It writes the first word of each into the diary.
func takeReady(ctx flow, handle func(text string) error) error {
	for next := mail.Receive(ctx); next.Ready(ctx); next = mail.Receive(ctx) {
		text, _, _ := strings.Cut(must(next.Await(ctx)), " ")
		write.Send(ctx, ctx.ID(), text)
		if err := handle(text); err != nil {
			return err
		}
	}
	return nil
}

func onlyWrites(ctx flow) error { return takeReady(ctx, func(string) error { return nil }) }

func lingers(ctx flow, d time.Duration) { ctx.Cleanup(func(ctx flow) error { return ctx.Sleep(d) }) }

func numbersBelow(count int) (numbers []string) {
	for n := range count {
		numbers = append(numbers, strconv.Itoa(n))
	}
	return numbers
}

// wantDiary lets a minute pass in a bubble, and compares the diary of the ID 1.
func (r *rig) wantDiary(want ...string) {
	r.t.Helper()
	time.Sleep(time.Minute)
	if got := must(entries.Call(r.c, "1", holdfast.None)); !slices.Equal(got, want) {
		r.t.Errorf("got the diary %q, want %q", got, want)
	}
}

func (r *rig) deadLetters() int {
	return strings.Count(r.send("GET /v1/dead-letters?limit=1000", ""), `"reason"`)
}

func (r *rig) mailAll(texts ...string) {
	for _, text := range texts {
		is(r.t, mail.Submit(r.c, "1", text), nil)
	}
}

// worksOff handles each signal in 2 ms. The IDs that begin with "tidy" have a cleanup of 5 ms.
func worksOff() *holdfast.App {
	return mailApp(func(ctx flow) error {
		if strings.HasPrefix(ctx.ID(), "tidy") {
			lingers(ctx, 5*time.Millisecond)
		}
		return takeReady(ctx, func(text string) error { return errorOf(work.Call(ctx, text)) })
	}, work.Handle(func(context.Context, string) (string, error) {
		time.Sleep(2 * time.Millisecond)
		return "", nil
	}))
}

func checkBusyMailboxes(t *testing.T, nodes ...*rig) {
	want := numbersBelow(100)
	var senders sync.WaitGroup
	var ids []string
	for n := range 40 {
		id := fmt.Sprint([]string{"plain", "tidy"}[n%2], n)
		ids = append(ids, id)
		senders.Go(func() {
			random := rand.New(rand.NewPCG(uint64(n), 0))
			for _, text := range want {
				is(t, mail.Submit(nodes[random.IntN(len(nodes))].c, id, text), nil)
				time.Sleep(time.Duration(random.IntN(40_000)) * time.Microsecond)
			}
		})
	}
	senders.Wait()

	c := nodes[0].c
	for _, id := range ids {
		var got []string
		livetest.Eventually(t, "the signals of "+id, func() bool {
			got = must(entries.Call(c, id, holdfast.None))
			return len(got) >= len(want)
		})
		equal(t, fmt.Sprint(got), fmt.Sprint(want))
		must(mailbox.Result(c, id))
	}
	equal(t, nodes[0].deadLetters(), 0)
}

func TestEachStartingSignalIsHandledInOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) { checkBusyMailboxes(t, r.start(worksOff())) })
}

func TestEachStartingSignalIsHandledInOrderInACluster(t *testing.T) {
	checkBusyMailboxes(t, twoNodes(t, worksOff)...)
}

func TestEachStartingSignalIsHandledInOrderOnReplicas(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	checkBusyMailboxes(t, startReplicas(t, func(*rig) *holdfast.App { return worksOff() })...)
}

func TestRunThatHasLookedInVainContinuesForLateSignals(t *testing.T) {
	// With ballast, the signals fit neither into the header of the next pass nor into its first turn.
	for _, ballast := range []int{0, 20_000} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(mailApp(func(ctx flow) error {
				lingers(ctx, time.Second)
				return onlyWrites(ctx)
			}))
			run := must(mailbox.Submit(r.c, "1", holdfast.None))
			time.Sleep(time.Millisecond)
			for _, text := range numbersBelow(300) {
				r.mailAll(text + " " + strings.Repeat("x", ballast))
			}

			must(run.Await(r.c))
			equal(t, len(must(mailbox.Runs(r.c, "1"))), 1)
			r.wantDiary(numbersBelow(300)...)
			equal(t, r.deadLetters(), 0)
		})
	}
}

// A pass without a wait ends in its first turn, which has only a part of the carried signals.
func TestRunContinuesForSignalsThatNoTurnHasGot(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(mailApp(func(ctx flow) error {
			if approval := approve.Receive(ctx); approval.Ready(ctx) {
				write.Send(ctx, "1", "approved")
			}
			return takeReady(ctx, func(text string) error {
				if text != "gather" {
					return nil
				}
				is(t, ctx.Sleep(time.Second), nil)
				return errorOf(mailbox.Tail(ctx, ctx.ID(), holdfast.None)) // passes on the approvals, too
			})
		}))
		r.mailAll("gather")
		time.Sleep(time.Millisecond)
		ballast := " " + strings.Repeat("x", 100_000)
		for _, text := range numbersBelow(60) {
			r.mailAll(text + ballast)
		}
		is(t, approve.Submit(r.c, "1", "spare"), nil)

		r.wantDiary(append([]string{"gather"}, numbersBelow(60)...)...)
		matches(t, r.log.String(), "ended without receiving signals.*signal=approve count=1")
		equal(t, must(mailbox.Status(r.c, "1")).Status, "completed")
	})
}

func TestUnreceivedRequestsKeepNoRunGoingForEver(t *testing.T) {
	for _, hasCleanup := range []bool{false, true} { // during a cleanup, the run gets the signal too late to look at it
		inBubble(t, func(t *testing.T, r *rig) {
			var passes atomic.Int32
			r.start(mailApp(func(ctx flow) error {
				if hasCleanup {
					lingers(ctx, time.Second)
				}
				ctx.UnlessReplaying(func() { passes.Add(1) })
				if passes.Load() > 10 {
					return errDeclined
				}
				return takeReady(ctx, func(string) error {
					is(t, ctx.Sleep(time.Second), nil)
					return errorOf(mailbox.Tail(ctx, ctx.ID(), holdfast.None))
				})
			}))
			r.mailAll("first")
			var callers sync.WaitGroup
			for range 30 {
				callers.Go(func() { // a request that no turn of the last pass has got is unanswered
					matches(t, codeOf(inquire.Call(r.c, "1", strings.Repeat("x", 100_000))), "^(unhandled|unanswered)$")
				})
			}
			time.Sleep(100 * time.Millisecond)
			r.mailAll("behind them")

			callers.Wait()
			r.wantDiary("first")
			equal(t, r.deadLetters(), 1)
			equal(t, passes.Load(), 3)
		})
	}
}

func TestRepeatedKeyStartsNoRun(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		key := holdfast.IdempotencyKey("k")
		r.start(appOf(keepsDiary, mailbox.Handle(func(ctx flow, none void) (void, error) { return none, onlyWrites(ctx) }).Retain(time.Hour),
			touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
				mail.Send(ctx, "1", "once", key)
				return "", nil
			})))
		for range 3 {
			must(touch.Call(r.c, "a", ""))
			r.wantDiary("once")
			is(t, mail.Submit(r.c, "1", "once", key), nil)
			equal(t, len(must(mailbox.Runs(r.c, "1"))), 1)
		}

		time.Sleep(2 * time.Hour) // the key outlasts the run
		must(touch.Call(r.c, "a", ""))
		r.wantDiary("once")
		is(t, errorOf(mailbox.Status(r.c, "1")), holdfast.ErrNotFound)
		lacks(t, r.send("GET /v1/waiting?kind=mailbox", ""), `"mail"`)
	})
}

// The keys of all signals in that turn must be remembered, and a repeat within it must be found.
func TestKeyedSignalsShareTheFirstTurnWithAnEarlySignal(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		notesIdleRun := func(ctx flow) error {
			isIdle := true
			err := takeReady(ctx, func(string) error {
				isIdle = false
				return nil
			})
			if isIdle {
				write.Send(ctx, ctx.ID(), "idle")
			}
			return err
		}
		r.start(mailApp(notesIdleRun, touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
			for _, text := range []string{"a", "b", "b"} {
				mail.Send(ctx, "1", text, holdfast.IdempotencyKey(text))
			}
			return "", nil
		})))
		is(t, approve.Submit(r.c, "1", "early"), nil)
		time.Sleep(time.Second)

		for range 2 {
			must(touch.Call(r.c, "sender", ""))
			r.wantDiary("a", "b")
		}
	})
}

func TestRepeatedEarlySignalDoesNotHideTheStartingOne(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		needsApproval := func(ctx flow) error {
			return takeReady(ctx, func(string) error {
				text, err := approve.Receive(ctx).Await(ctx)
				write.Send(ctx, ctx.ID(), text)
				return err
			})
		}
		r.start(mailApp(needsApproval, touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
			for range 2 {
				approve.Send(ctx, "1", "approved", holdfast.IdempotencyKey("once"))
			}
			return "", nil
		})))
		must(touch.Call(r.c, "sender", ""))
		time.Sleep(time.Minute)

		r.mailAll("a")
		r.wantDiary("a", "approved")
		equal(t, r.deadLetters(), 0)
	})
}

func TestRepeatBehindAStartingSignalDoesNotDropIt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		waitsAfterA := func(ctx flow) error {
			return takeReady(ctx, func(text string) error {
				if text == "a" {
					return errorOf(approve.Receive(ctx).Await(ctx))
				}
				return nil
			})
		}
		r.start(mailApp(waitsAfterA, touch.Handle(func(ctx *holdfast.UpdateContext[string], texts string) (string, error) {
			for text := range strings.FieldsSeq(texts) {
				mail.Send(ctx, "1", text, holdfast.IdempotencyKey(text))
			}
			return "", nil
		})))
		must(touch.Call(r.c, "sender", "a"))
		r.wantDiary("a")

		// The signals wait together behind a paused run, and begin the next one when that is terminated.
		is(t, mailbox.Pause(r.c, "1"), nil)
		must(touch.Call(r.c, "sender", "b a c"))
		time.Sleep(time.Second)
		is(t, mailbox.Terminate(r.c, "1"), nil)
		r.wantDiary("a", "b", "c")
	})
}

func TestRunThatNeverLooksLeavesADeadLetter(t *testing.T) {
	for name, function := range map[string]func(flow) error{
		"no future":        func(flow) error { return nil },
		"an unused future": func(ctx flow) error { mail.Receive(ctx); return nil },
		"a Select that has ended before": func(ctx flow) error {
			timer := ctx.Timer(time.Second)
			must(timer.Await(ctx))
			return errorOf(holdfast.Select(ctx, timer, mail.Receive(ctx)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(mailApp(func(ctx flow) error {
					write.Send(ctx, "1", "pass")
					return function(ctx)
				})).mailAll("a")
				r.wantDiary("pass")
				equal(t, r.deadLetters(), 1)

				matches(t, r.send("POST /v1/bulk/dead-letters/redeliver?kind=mailbox&until=0s", ""), "^200")
				r.wantDiary("pass", "pass")
			})
		})
	}
}

func TestOnlyStartingSignalsAndRequestsReachTheNextPass(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(mailApp(func(ctx flow) error {
			lingers(ctx, time.Second)
			if approve.Receive(ctx).Ready(ctx) {
				write.Send(ctx, "1", "approved")
			}
			if asked := inquire.Receive(ctx); asked.Ready(ctx) {
				must(asked.Await(ctx)).Reply(ctx, "answered", nil)
			}
			return onlyWrites(ctx)
		}))
		is(t, approve.Submit(r.c, "1", "early"), nil)
		r.mailAll("a")
		time.Sleep(time.Millisecond)

		is(t, approve.Submit(r.c, "1", "spare"), nil)
		matches(t, r.send("POST /v1/workflows/mailbox/1/signals/letter", `"b"`), "^202")
		equal(t, must(inquire.Call(r.c, "1", "")), "answered")
		r.wantDiary("approved", "a", "b")
		matches(t, r.log.String(), "ended without receiving signals.*signal=approve count=1")
		equal(t, r.deadLetters(), 0)
	})
}

func TestSignalInTheJournalUnderAFormerNameGetsItsPass(t *testing.T) {
	former := holdfast.NewWorkflow[void, void]("mailbox")
	letter := holdfast.NewSignal[string](former, "letter", holdfast.StartsRun())
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(keepsDiary, former.Handle(func(ctx flow, none void) (void, error) {
			lingers(ctx, 10*time.Second)
			write.Send(ctx, ctx.ID(), must(letter.Receive(ctx).Await(ctx)))
			return none, nil
		})))
		for _, text := range []string{"a", "b"} {
			is(t, letter.Submit(r.c, "1", text), nil)
			time.Sleep(time.Second)
		}
		r.stop()

		r.start(mailApp(func(ctx flow) error {
			lingers(ctx, 10*time.Second)
			write.Send(ctx, ctx.ID(), must(mail.Receive(ctx).Await(ctx)))
			return nil
		})).wantDiary("a", "b")
	})
}

func TestEachStartingSignalThatARunLeavesIsADeadLetter(t *testing.T) {
	for _, end := range []string{"cancelled", "failed", "completed"} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(mailApp(func(ctx flow) error {
				must(mail.Receive(ctx).Await(ctx))
				err := ctx.Sleep(10 * time.Second)
				return map[string]error{"cancelled": err, "failed": errDeclined, "completed": nil}[end]
			}))
			r.mailAll(numbersBelow(300)...)
			time.Sleep(time.Second)
			if end != "failed" {
				is(t, mailbox.Cancel(r.c, "1"), nil)
			}

			time.Sleep(time.Minute)
			equal(t, must(mailbox.Status(r.c, "1")).Status, end)
			equal(t, r.deadLetters(), 299)
		})
	}
}

func TestPauseHoldsAnIDAndTerminateDoesNot(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(mailApp(func(ctx flow) error { return takeReady(ctx, func(string) error { return ctx.Sleep(time.Hour) }) }))
		r.mailAll("a")
		time.Sleep(time.Second)
		is(t, mailbox.Pause(r.c, "1"), nil)
		r.mailAll("b")
		r.wantDiary("a")

		is(t, mailbox.Terminate(r.c, "1"), nil)
		r.wantDiary("a", "b")
		equal(t, len(must(mailbox.Runs(r.c, "1"))), 2)
	})
}

func TestStartingSignalRespectsIfStartedErasureAndTail(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(mailApp(func(ctx flow) error {
			return takeReady(ctx, func(text string) error {
				if text == "leave" {
					return errorOf(mailbox.Tail(ctx, "other", holdfast.None))
				}
				return nil
			})
		}))
		is(t, mail.Submit(r.c, "1", "no", holdfast.IfStarted()), holdfast.ErrNotFound)
		r.mailAll("a")
		r.wantDiary("a")
		is(t, mail.Submit(r.c, "1", "no", holdfast.IfStarted()), holdfast.ErrConflict)
		is(t, approve.Submit(r.c, "1", "no"), holdfast.ErrConflict)

		r.mailAll("leave")
		r.wantDiary("a", "leave")
		matches(t, fmt.Sprint(mail.Submit(r.c, "1", "no")), "ask mailbox/other instead")

		must(r.Client().Conn().Invoke(r.c, client.Request{Operation: client.Erase, Kind: "mailbox", Key: "1"}))
		is(t, mail.Submit(r.c, "1", "no"), holdfast.ErrErased)
	})
}

func TestRunHasTheHeadersOfItsFirstSignalAndNoParent(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(mailApp(func(ctx flow) error {
			lingers(ctx, time.Second)
			for next := mail.Receive(ctx); next.Ready(ctx); next = mail.Receive(ctx) {
				write.Send(ctx, "1", tenantOf(ctx.Context())+" "+next.Origin().Sender.Kind)
			}
			return nil
		}, job.Handle(func(ctx flow, tenantName string) (string, error) {
			if tenantName != "" {
				mail.Send(ctx, "1", "", tenant(tenantName))
			} else {
				mail.Send(ctx, "1", "")
			}
			return "", nil
		}), touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
			mail.Send(ctx, "1", "")
			return "", nil
		})))

		is(t, mail.Submit(r.Client().With(holdfast.WithHeader(r.c, "tenant", "ann")), "1", ""), nil)
		is(t, mail.Submit(r.c, "1", "", tenant("a joiner")), nil)
		want := []string{"ann ", "ann "}
		r.wantDiary(want...)

		must(touch.Call(r.c, "a", "", tenant("bob")))
		want = append(want, "bob box")
		r.wantDiary(want...)

		must(job.Call(r.c, "sender", "", tenant("cy")))
		want = append(want, "cy job")
		r.wantDiary(want...)
		matches(t, r.send("POST /v1/erase/job/sender?children=true", ""), "^200")
		equal(t, must(mailbox.Status(r.c, "1")).Status, "completed")

		long := strings.Repeat("x", 300)
		is(t, mail.Submit(r.c, "1", "", tenant(long)), holdfast.ErrInvalidArgument)
		must(job.Call(r.c, "", long))
		r.wantDiary(want...)
		equal(t, r.deadLetters(), 1)
	})
}

func TestSourceStartsARunWithASignal(t *testing.T) {
	t.Setenv("TEST_HOOK_SECRET", "a secret of the test")
	type push struct{ Branch, Commit string }
	build := holdfast.NewWorkflow[void, void]("build")
	pushed := holdfast.NewSignal[push](build, "pushed", holdfast.StartsRun())
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(keepsDiary, holdfast.Webhook("git", "github", "env:TEST_HOOK_SECRET"),
			holdfast.Source("pushes", holdfast.SourceRule{From: "hook/git", To: pushed, Key: "data.Branch"}),
			build.Handle(func(ctx flow, none void) (void, error) {
				write.Send(ctx, ctx.ID(), must(pushed.Receive(ctx).Await(ctx)).Commit)
				return none, ctx.Sleep(2 * time.Second)
			})))
		for n, commit := range []string{"a", "b", "b", "c", "a"} {
			body := fmt.Sprintf(`{"Branch":"1","Commit":%q}`, commit)
			mac := hmac.New(sha256.New, []byte("a secret of the test"))
			mac.Write([]byte(body))
			matches(t, r.send("POST /v1/hooks/git", body, "X-GitHub-Delivery", commit, "X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))), "^20")
			time.Sleep(time.Duration(n) * 3 * time.Second)
		}
		r.wantDiary("a", "b", "c")
		equal(t, len(must(build.Runs(r.c, "1"))), 2)
	})
}

func TestStartingSignalsOfAllSendersSurviveFaults(t *testing.T) {
	sendBoth := func(s holdfast.Sender, text string) {
		mail.Send(s, "1", text)
		mail.Send(s, "1", text+"-later", holdfast.After(300*time.Millisecond))
	}
	app := mailApp(func(ctx flow) error {
		lingers(ctx, 50*time.Millisecond)
		return onlyWrites(ctx)
	}, job.Handle(func(ctx flow, text string) (string, error) {
		sendBoth(ctx, text)
		return "", nil
	}), touch.Handle(func(ctx *holdfast.UpdateContext[string], text string) (string, error) {
		sendBoth(ctx, text)
		return "", nil
	}))
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			var want, got []string
			for _, n := range numbersBelow(3) {
				key := holdfast.IdempotencyKey(n)
				must(job.Call(c, n, "run"+n))
				must(touch.Call(c, "a", "entity"+n, key))
				is(t, mail.Submit(c, "1", "client"+n, key, holdfast.After(100*time.Millisecond)), nil)
				want = append(want, "run"+n, "run"+n+"-later", "entity"+n, "entity"+n+"-later", "client"+n)
				w.Sleep(c, 200*time.Millisecond)
			}
			for len(got) < len(want) {
				w.Sleep(c, time.Minute)
				got = must(entries.Call(c, "1", holdfast.None))
			}
			if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
				w.Fatalf("got %q, want each of %q once", got, want)
			}
		})
		w.Finally("no signal is a dead letter", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == 0 })
	}
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults())
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults(), holdfasttest.Nodes(2), holdfasttest.Seeds(5))
}

func TestAPIAndConsoleNameAStartingSignal(t *testing.T) {
	r := newRig(t).start(mailApp(onlyWrites), onLoopback, func(c *server.Config) { c.Console = server.ConsoleFull })
	matches(t, r.send("GET /v1/kinds", ""), `"name":"mail","mode":"signal","read_only":false,"starts_run":true`)
	equal(t, strings.Count(r.send("GET /v1/kinds", ""), "starts_run"), 1)
	equal(t, strings.Count(r.send("GET /openapi.json", ""), "start a run if the id has no open one"), 1)

	equal(t, r.command(`workflow signal mailbox 1 mail "a"`), "")
	must(mailbox.Result(r.c, "1"))
	page := r.send("GET /ui/workflows/mailbox/1", "")
	matches(t, page, `<code>mail</code> <span class="soft">signal, starts a run if none is open`)
	lacks(t, page, `value="approve"`)
	lacks(t, page, `value="inquire"`)
}
