//go:build integration

package embedding

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: however a run ends, each signal that it has not received is a dead letter, or is counted in its status.

const terminateMailbox = "POST /v1/workflows/mailbox/1/terminate"

// slowMailbox takes an hour for "slow", fails after ten seconds for "bad", and passes on its signals after a second for "gather".
func slowMailbox() *holdfast.App {
	return mailApp(func(ctx flow) error {
		return takeReady(ctx, func(text string) error {
			switch text {
			case "slow":
				return ctx.Sleep(time.Hour)
			case "bad":
				_ = ctx.Sleep(10 * time.Second)
				return errDeclined
			case "gather":
				_ = ctx.Sleep(time.Second)
				return errorOf(mailbox.Tail(ctx, ctx.ID(), holdfast.None))
			}
			return nil
		})
	})
}

func withBallast(texts []string, bytes int) (heavy []string) {
	for _, text := range texts {
		heavy = append(heavy, text+" "+strings.Repeat("x", bytes))
	}
	return heavy
}

func TestStoppedRunLeavesOnlyItsUnreceivedStartingSignalsAsDeadLetters(t *testing.T) {
	numbers := numbersBelow(150)
	for name, c := range map[string]struct {
		route   string
		ballast int
		letters int
		diary   []string // after their redelivery
	}{
		"terminated":                    {terminateMailbox, 0, 150, numbers},
		"terminated with large signals": {terminateMailbox, 50_000, 150, numbers},
		"restarted from the beginning":  {restartMailbox + "?force=true", 0, 150, numbers},
		"restarted without its signals": {restartMailbox + "?force=true&drop_signals=true", 0, 0, nil},
		"erased":                        {"POST /v1/erase/mailbox/1", 0, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				app := slowMailbox()
				r.start(app).mailAll(slices.Concat([]string{"gather", "a", "slow"}, withBallast(numbers, c.ballast))...)
				time.Sleep(time.Minute)
				r.stop()

				matches(t, r.start(app).send(c.route, ""), "^20")
				time.Sleep(time.Second)
				equal(t, r.deadLetters(), c.letters)

				matches(t, r.send(redeliverMail, ""), "^200")
				r.wantDiary(slices.Concat([]string{"gather", "a", "slow"}, c.diary)...)
			})
		})
	}
}

func TestRunThatIsTerminatedBeforeItsFirstTurnAfterARestartKeepsItsBacklog(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(slowMailbox()).mailAll("a", "bad", "b", "c", "d")
		time.Sleep(time.Minute)
		r.stop()

		// Code that does not fit the journal parks the new run.
		r.start(mailApp(func(ctx flow) error { return errorOf(touch.Call(ctx, "other", "")) },
			touch.Handle(func(*holdfast.UpdateContext[string], string) (string, error) { return "", nil })))
		matches(t, r.send("DELETE /v1/dead-letters/"+r.letterIDs()[0], ""), "^20")
		matches(t, r.send(restartMailbox+"?from=2&force=true", ""), "^202")
		time.Sleep(time.Second)
		equal(t, r.deadLetters(), 0)

		matches(t, r.send(terminateMailbox, ""), "^20")
		equal(t, r.deadLetters(), 2)
		matches(t, r.send("GET /v1/dead-letters", ""), `"input":"c"`, `"input":"d"`)
	})
}

func TestTerminatedRunOfFormat7LeavesTheSignalsThatItCannotHaveReceived(t *testing.T) {
	for name, c := range map[string]struct {
		later   []string // in the newest format
		letters int
	}{
		"without a turn since":     {nil, 2},
		"after a turn has counted": {[]string{"d"}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				time.Sleep(2 * time.Second) // as long as the run took to get "slow", and then "b" and "c"
				r.start(slowMailbox(), inDirectory(goldentest.Format7(t, "mailbox-slow")))
				time.Sleep(time.Minute)
				r.mailAll(c.later...)
				time.Sleep(time.Second)
				matches(t, r.send(terminateMailbox, ""), "^20")

				equal(t, r.deadLetters(), c.letters)
				lacks(t, r.send("GET /v1/dead-letters", ""), "slow")
				equal(t, strings.Contains(r.log.String(), "may not have received its last signals"), c.later == nil)
			})
		})
	}
}

func TestRestartFindsTheDeadLettersThatARunHasLeftInFormat7(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		// The run of slowMailbox has failed at "bad". The first hundred of the numbers behind that are dead letters.
		dir, numbers := goldentest.Format7(t, "mailbox-failed"), numbersBelow(120)
		time.Sleep(time.Minute)

		r.start(mailApp(func(ctx flow) error {
			return takeReady(ctx, func(text string) error {
				if text == "bad" {
					return ctx.Sleep(10 * time.Second)
				}
				return nil
			})
		}), inDirectory(dir))
		equal(t, r.deadLetters(), 100)
		matches(t, r.send("DELETE /v1/dead-letters/"+r.letterIDs()[0], ""), "^20")
		matches(t, r.send(restartMailbox+"?from=2&force=true", ""), "^202")

		r.wantDiary(slices.Concat([]string{"bad"}, numbers[1:])...)
		equal(t, r.deadLetters(), 0)
	})
}

var (
	parcel     = holdfast.NewWorkflow[string, void]("parcel")
	newAddress = holdfast.NewSignal[string](parcel, "address")
)

// shipsParcel receives one address, and then ships for an hour.
func shipsParcel(ctx flow, _ string) (void, error) {
	if _, err := newAddress.Receive(ctx).Await(ctx); err != nil {
		return holdfast.None, err
	}
	return holdfast.None, ctx.Sleep(time.Hour)
}

// readdress starts a parcel, and sends it some addresses.
func (r *rig) readdress(id string, count int) {
	must(parcel.Submit(r.c, id, "first"))
	for _, text := range numbersBelow(count) {
		is(r.t, newAddress.Submit(r.c, id, text), nil)
	}
}

func TestStatusAndOverviewCountTheSignalsThatARunHasNotReceived(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app, dir := appOf(parcel.Handle(shipsParcel)), t.TempDir()
		r.start(app, inDirectory(dir))
		for id, count := range map[string]int{"exact": 1, "completed": 2, "terminated": 4} {
			r.readdress(id, count)
		}
		time.Sleep(time.Minute)
		equal(t, len(must(parcel.Status(r.c, "completed")).UnreceivedSignals), 0)
		is(t, parcel.Terminate(r.c, "terminated"), nil)
		time.Sleep(2 * time.Hour)
		r.stop()

		r.start(app, inDirectory(dir))
		for id, want := range map[string]int{"exact": 0, "completed": 1, "terminated": 3} {
			equal(t, must(parcel.Status(r.c, id)).UnreceivedSignals["address"], want)
		}
		matches(t, r.send("GET /v1/workflows/parcel/completed", ""), `"unreceived_signals":\{"address":1\}`)
		equal(t, r.deadLetters(), 0)

		overview := r.send("GET /v1/overview", "")
		matches(t, overview, `"troubles":\[\]`, `"unreceived_signals":\[\{"workflow":"parcel","cause":"\w+","count":2,`)
		_, cause, _ := strings.Cut(overview, `"cause":"`)
		cause, _, _ = strings.Cut(cause, `"`)
		list := r.send("GET /v1/workflows?cause="+cause, "")
		matches(t, list, `"id":"completed"`, `"id":"terminated"`)
		lacks(t, list, "exact")

		matches(t, r.send("GET /ui/", ""), "Runs of parcel</a> that have ended with unreceived signals: 2")
		matches(t, r.send("GET /ui/workflows?cause="+cause, ""), "^200", "completed")
		matches(t, r.send("GET /ui/workflows/parcel/terminated", ""), "3 of signal <code>address")
	})
}

func TestCommandShowsUnreceivedSignals(t *testing.T) {
	r := newRig(t).start(appOf(parcel.Handle(shipsParcel)), onLoopback)
	r.readdress("1", 3)
	livetest.Eventually(t, "the last signal", func() bool {
		return strings.Count(r.send("GET /v1/workflows/parcel/1/history", ""), `"kind":"signal"`) == 3
	})
	is(t, parcel.Terminate(r.c, "1"), nil)

	matches(t, r.command("workflow describe parcel 1"), `unreceived +2 of signal address`)
	matches(t, r.command("overview"), `unreceived signals +1 +parcel`)
}

func TestStatusCountsThePlainSignalsOfEarlierPasses(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(mailApp(func(ctx flow) error {
			must(mail.Receive(ctx).Await(ctx))
			return ctx.Sleep(time.Minute)
		})).mailAll("a", "b")
		for range 2 {
			time.Sleep(time.Second)
			is(t, approve.Submit(r.c, "1", ""), nil)
			time.Sleep(time.Minute)
		}

		must(mailbox.Result(r.c, "1"))
		equal(t, must(mailbox.Status(r.c, "1")).UnreceivedSignals["approve"], 2)
	})
}

func TestReplacedRunLeavesAllItsSignalsAsDeadLettersOnRequest(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(parcel.Handle(shipsParcel).DeadLetterSignals())).readdress("1", 251)
		time.Sleep(time.Minute)

		must(parcel.Submit(r.c, "1", "second", holdfast.OnConflict(holdfast.Replace)))
		is(t, newAddress.Submit(r.c, "1", "new"), nil)
		must(parcel.Result(r.c, "1"))

		equal(t, r.deadLetters(), 250)
		equal(t, len(must(parcel.Status(r.c, "1")).UnreceivedSignals), 0)
	})
}

func TestBacklogOfAnEndedRunBecomesDeadLettersUnderFaults(t *testing.T) {
	const backlog = 150
	flood, inbox := holdfast.NewWorkflow[void, void]("flood"), holdfast.NewWorkflow[void, void]("inbox")
	item := holdfast.NewSignal[string](inbox, "item", holdfast.StartsRun())
	spare, floodEnd := holdfast.NewSignal[void](inbox, "spare"), holdfast.NewSignal[void](inbox, "end")
	app := appOf(keepsDiary, inbox.Handle(func(ctx flow, none void) (void, error) {
		must(item.Receive(ctx).Await(ctx))
		must(floodEnd.Receive(ctx).Await(ctx))
		write.Send(ctx, "1", "flooded")
		return floodEnd.Receive(ctx).Await(ctx)
	}), flood.Handle(func(ctx flow, none void) (void, error) {
		for _, text := range numbersBelow(backlog + 1) {
			item.Send(ctx, "1", text)
		}
		spare.Send(ctx, "1", none)
		floodEnd.Send(ctx, "1", none)
		return none, nil
	}))

	for name, end := range map[string]func(*holdfast.ClientContext) error{
		"terminated": func(c *holdfast.ClientContext) error { return inbox.Terminate(c, "1") },
		"cancelled":  func(c *holdfast.ClientContext) error { return inbox.Cancel(c, "1") },
	} {
		t.Run(name, func(t *testing.T) {
			holdfasttest.Run(t, app, func(w *holdfasttest.World) {
				w.Do(func(c *holdfast.ClientContext) {
					c = w.UntilAnswered(c)
					must(flood.Call(c, "1", holdfast.None))
					for len(must(entries.Call(c, "1", holdfast.None))) == 0 {
						w.Sleep(c, time.Second)
					}
					is(t, end(c), nil)
					is(t, errorOf(inbox.Result(c, "1")), holdfast.ErrCancelled)
					equal(t, must(inbox.Status(c, "1")).UnreceivedSignals["spare"], 1)
				})
				w.Finally("each unreceived signal is a dead letter", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == backlog })
			}, holdfasttest.AllFaults(), holdfasttest.Seeds(10))
		})
	}
}
