//go:build integration

package holdfasttest_test

// Goal: a test sees what a server would do, and what an operator would see. Method: small apps with one flaw each.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

var (
	fuses = holdfast.NewEntity[int]("fuse")
	blow  = holdfast.NewUpdate[int, holdfast.Void](fuses, "blow")
	arm   = holdfast.NewUpdate[int, holdfast.Void](fuses, "arm")
	surge = holdfast.NewEvent("surge", func(int) []holdfast.Ref { return []holdfast.Ref{fuses.Ref("a"), fuses.Ref("b")} })
)

// fuseApp has handlers that panic in as many attempts as their input says.
func fuseApp() *holdfast.App {
	strain := func(state *int, attempt, panics int) error {
		if attempt <= panics {
			panic("overload")
		}
		*state++
		return nil
	}
	return holdfast.NewApp("fuses",
		blow.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], panics int) error {
			return strain(&ctx.State, ctx.Info().Attempt, panics)
		})),
		arm.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], panics int) error {
			blow.Remind(ctx, "later", holdfast.After(0), panics)
			return nil
		})),
		holdfast.On(fuses, surge, func(ctx *holdfast.EventContext[int], panics int) error {
			return strain(&ctx.State, ctx.Info().Attempt, panics)
		}))
}

var fuseInputs = map[string]func(c *holdfast.ClientContext, panics int) error{
	"message": func(c *holdfast.ClientContext, panics int) error {
		_, err := blow.Submit(c, "a", panics)
		return err
	},
	"reminder": func(c *holdfast.ClientContext, panics int) error {
		_, err := arm.Call(c, "a", panics)
		return err
	},
	"event": func(c *holdfast.ClientContext, panics int) error { return surge.Submit(c, panics) },
}

// lettersOfAServer returns the reasons of the dead letters that an engine with the limits of a server makes.
func lettersOfAServer(t *testing.T, client func(*holdfast.ClientContext) error) (reasons []string) {
	t.Helper()
	w := world.New(world.Config{Program: fuseApp().Program(), Limits: engine.Limits{AttemptsMax: engine.Limits{}.WithDefaults().AttemptsMax}})
	w.Go("client", func(c *world.Client) {
		if err := client(holdfast.NewClient(c.Conn()).With(c.Context())); err != nil {
			w.Fail("%v", err)
		}
	})
	w.Finally("letters", func(s world.State) error {
		reasons = nil
		for _, d := range s.DeadLetters() {
			reasons = append(reasons, d.Reason)
		}
		return nil
	})
	if result := w.Run(); result.Violation != "" {
		t.Fatal(result.Violation)
	}
	return reasons
}

func TestPanicsAreGivenUpAsOnAServer(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))
	for name, send := range fuseInputs {
		for panics, applied := range map[int]int{4: 1, 5: 0, 11: 0, 1 << 30: 0} {
			want := lettersOfAServer(t, func(c *holdfast.ClientContext) error { return send(c, panics) })
			if len(want) != 1-applied {
				t.Fatalf("%s with %d panics: a server makes the letters %q, want %d", name, panics, want, 1-applied)
			}
			r := recorded(t, fuseApp(), func(w *holdfasttest.World) {
				w.Do(func(c *holdfast.ClientContext) {
					if err := send(c, panics); err != nil {
						w.Fatalf("%v", err)
					}
				})
				w.Finally("it is applied or given up", func(s holdfasttest.State) bool {
					count, _, _ := fuses.Inspect(s.ClientContext, "a") // 0 without an entity
					return count == applied && slices.EqualFunc(s.DeadLetters(), want, func(d holdfasttest.DeadLetter, reason string) bool {
						return d.Reason == reason && string(d.Message.Body) == fmt.Sprint(panics)
					})
				})
			}, holdfasttest.Seeds(3))
			if logged := strings.Count(r.logs.String(), "overload"); r.failure != "" || logged != len(want) {
				t.Errorf("%s with %d panics: got %q and the log %q, want the letters %q", name, panics, r.failure, &r.logs, want)
			}
		}
	}
}

func TestFaultsUseUpNoMessage(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))
	holdfasttest.Run(t, fuseApp(), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := blow.Submit(w.UntilAnswered(c), "a", 4); err != nil {
				w.Fatalf("%v", err)
			}
			w.Sleep(c, time.Minute)
		})
		w.Finally("it is applied", func(s holdfasttest.State) bool {
			count, _, err := fuses.Inspect(s.ClientContext, "a")
			return err == nil && count == 1 && len(s.DeadLetters()) == 0
		})
	}, holdfasttest.AllFaults(), holdfasttest.Rate(holdfasttest.Crash, 0.1), holdfasttest.Rate(holdfasttest.Panic, 1))
}

func TestMessageWithoutAReactionIsLoggedAndSeen(t *testing.T) {
	gates := holdfast.NewMachine[int]("gate")
	shut, open, push := gates.State("shut"), gates.State("open"), holdfast.NewMessage[int](gates, "push")
	var letters []holdfasttest.DeadLetter
	r := recorded(t, holdfast.NewApp("gates", gates.Handle(shut.When(), open.When(push.Ignore()))), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if err := push.Submit(c, "a", 7); err != nil {
				w.Fatalf("%v", err)
			}
		})
		w.Finally("letters", func(s holdfasttest.State) bool {
			letters = s.DeadLetters()
			return true
		})
	}, holdfasttest.Seeds(3))
	if r.failure != "" || strings.Count(r.logs.String(), "push of gate/a is a dead letter") != 1 {
		t.Errorf("got %q and the log %q, want one warning", r.failure, &r.logs)
	}
	if len(letters) != 1 || letters[0].Message.Key != "a" || string(letters[0].Message.Body) != "7" || !strings.Contains(letters[0].Reason, "shut") {
		t.Errorf("got %+v, want the letter of push", letters)
	}
}

// meterApp is a version of an app whose state is an S.
func meterApp[S any](options holdfast.EntityOptions[S], state S) *holdfast.App {
	meters := holdfast.NewEntity[S]("meter")
	return holdfast.NewApp("meters", meters.Options(options),
		holdfast.NewUpdate[holdfast.Void, holdfast.Void](meters, "set").Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[S]) error {
			ctx.State = state
			return nil
		})))
}

func TestStoredStatesAreCheckedAfterAnUpgrade(t *testing.T) {
	type units struct{ Units int }
	type text struct{ Units string }
	type other struct{ Litres int }
	keep := func(int, []byte) (units, error) { return units{5}, nil }
	refuse := func(int, []byte) (units, error) { return units{}, errors.New("unknown unit") }
	version := func(n int, migrate func(int, []byte) (units, error)) *holdfast.App {
		return meterApp(holdfast.EntityOptions[units]{Version: n, Migrate: migrate}, units{5})
	}
	set := holdfast.NewUpdate[holdfast.Void, holdfast.Void](holdfast.NewEntity[units]("meter"), "set")
	for name, c := range map[string]struct {
		versions      []*holdfast.App
		failure, logs string
	}{
		"with Migrate":       {[]*holdfast.App{version(0, nil), version(1, keep)}, "", ""},
		"without Migrate":    {[]*holdfast.App{version(0, nil), version(1, nil)}, "meter/a: the state (version 0) cannot be read by code of version 1", "meter/a"},
		"Migrate fails":      {[]*holdfast.App{version(0, nil), version(1, refuse)}, "unknown unit", "meter/a"},
		"another type":       {[]*holdfast.App{version(0, nil), meterApp(holdfast.EntityOptions[text]{}, text{})}, "cannot be read", "meter/a"},
		"a field is unknown": {[]*holdfast.App{version(0, nil), meterApp(holdfast.EntityOptions[other]{}, other{})}, "", "Units"},
		"a rollback":         {[]*holdfast.App{version(2, keep), version(1, keep)}, "", "the state (version 2) cannot be read"},
		"a later cure":       {[]*holdfast.App{version(0, nil), version(1, nil), version(1, keep)}, "", "version 2 of the app: meter/a"},
	} {
		r := recorded(t, c.versions[0], func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) { _, _ = set.Call(c, "a", holdfast.None) }) // it fails after some upgrades
		}, holdfasttest.Upgrades(c.versions[1:]...), holdfasttest.Seeds(1), holdfasttest.CrashEverywhere())
		if (r.failure == "") != (c.failure == "") || !strings.Contains(r.failure, c.failure) {
			t.Errorf("%s: got the failure %q, want %q", name, r.failure, c.failure)
		}
		if logs := r.logs.String(); strings.Contains(logs, "warning") != (c.logs != "") || !strings.Contains(logs, c.logs) {
			t.Errorf("%s: got the log %q, want %q", name, logs, c.logs)
		}
	}
}

func TestMessageForAnEntityThatCannotRunNamesTheReason(t *testing.T) {
	broken := fuses.Options(holdfast.EntityOptions[int]{Activate: func(*int) error { return errors.New("no power") }})
	r := recorded(t, holdfast.NewApp("fuses", fuseApp(), broken), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { _, _ = blow.Submit(c, "a", 0) }) // the failure shows that it was accepted
	}, holdfasttest.Seeds(1))
	if first, _, _ := strings.Cut(r.failure, "\n"); !strings.Contains(first, "fuse/a cannot run") || !strings.Contains(first, "no power") {
		t.Errorf("got %q, want the entity and its error", first)
	}
}

var (
	bids   = holdfast.NewEntity[string]("bid")
	place  = holdfast.NewUpdate[time.Duration, holdfast.Void](bids, "place")
	decide = holdfast.NewUpdate[string, holdfast.Void](bids, "decide")
	offer  = holdfast.NewUpdate[holdfast.Void, holdfast.Void](holdfast.NewEntity[int]("seller"), "offer")
	haggle = holdfast.NewWorkflow[time.Duration, holdfast.Void]("haggle")
)

// biddingApp lets an answer race with a timeout, in an entity and in a workflow. The state of the bid names the winner.
func biddingApp() *holdfast.App {
	return holdfast.NewApp("bids",
		place.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[string], timeout time.Duration) error {
			decide.Remind(ctx, "timeout", holdfast.After(timeout), "timeout")
			offer.Send(ctx, "s", holdfast.None)
			return nil
		})),
		offer.Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[int]) error {
			if ctx.Key() == "s" {
				decide.Send(ctx, "b", "answer")
			}
			return nil
		})),
		decide.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[string], winner string) error {
			ctx.CancelReminder("timeout")
			if ctx.State == "" {
				ctx.State = winner
			}
			return nil
		})),
		haggle.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, timeout time.Duration) error {
			timer := ctx.Timer(timeout)
			first, err := holdfast.Select(ctx, offer.Start(ctx, "t", holdfast.None), timer)
			winner := "answer"
			if first == timer {
				winner = "timeout"
			}
			decide.Send(ctx, "b", winner)
			return err
		})))
}

func TestTimeoutOvertakesAnAnswerInSomeWorlds(t *testing.T) {
	all := holdfasttest.AllFaults()
	for name, c := range map[string]struct {
		timeout time.Duration
		options []holdfasttest.Option
		races   bool
	}{
		"a minute":             {time.Minute, []holdfasttest.Option{all}, true},
		"an hour":              {time.Hour, []holdfasttest.Option{all}, true},
		"in a cluster":         {time.Minute, []holdfasttest.Option{holdfasttest.Faults(holdfasttest.Overdue), holdfasttest.Nodes(2)}, true},
		"a day":                {24 * time.Hour, []holdfasttest.Option{all}, false},
		"without jumping time": {time.Hour, []holdfasttest.Option{all, holdfasttest.Without(holdfasttest.ClockJump)}, false},
	} {
		for _, inWorkflow := range []bool{false, true} {
			winners := map[string]int{}
			holdfasttest.Run(t, biddingApp(), func(w *holdfasttest.World) {
				w.Do(func(client *holdfast.ClientContext) {
					winners[bid(w, client, c.timeout, inWorkflow)]++
				})
			}, c.options...)
			if (winners["timeout"] > 0) != c.races || winners["answer"] < 10 || winners["answer"]+winners["timeout"] != 20 {
				t.Errorf("%s, workflow %v: got the winners %v, want mostly answers, and timeouts %v", name, inWorkflow, winners, c.races)
			}
		}
	}
}

// bid starts a race, and returns its winner.
func bid(w *holdfasttest.World, c *holdfast.ClientContext, timeout time.Duration, inWorkflow bool) (winner string) {
	var err error
	if inWorkflow {
		_, err = haggle.Call(w.UntilAnswered(c), "h", timeout)
	} else {
		_, err = place.Call(w.UntilAnswered(c), "b", timeout)
	}
	w.Sleep(c, 10*time.Minute)
	if err == nil {
		winner, _, err = bids.Inspect(w.UntilAnswered(c), "b")
	}
	if err != nil {
		w.Fatalf("%v", err)
	}
	return winner
}

func TestFakeReplacesALocalActivity(t *testing.T) {
	mail, notify := holdfast.NewActivity[holdfast.Void, string]("mail"), holdfast.NewWorkflow[holdfast.Void, string]("notify")
	says := func(text string) func(context.Context, holdfast.Void) (string, error) {
		return func(context.Context, holdfast.Void) (string, error) { return text, nil }
	}
	local := []holdfast.ActivityOption{holdfast.Local()}
	for _, c := range []struct{ ofBinding, ofCall []holdfast.ActivityOption }{{local, nil}, {nil, local}} {
		app := holdfast.NewApp("mail", mail.Handle(says("real"), c.ofBinding...),
			notify.Handle(holdfast.NoInput(func(ctx *holdfast.WorkflowContext) (string, error) { return mail.Call(ctx, holdfast.None, c.ofCall...) })))
		wants := func(want string) func(*holdfasttest.World) {
			return func(w *holdfasttest.World) {
				w.Do(func(c *holdfast.ClientContext) {
					if got, err := notify.Call(c, "n", holdfast.None); got != want || err != nil {
						w.Fatalf("got %q and %v, want %q", got, err, want)
					}
				})
			}
		}
		holdfasttest.Run(t, app, wants("fake"), holdfasttest.Fakes(mail.Handle(says("fake"))), holdfasttest.Seeds(1))
		holdfasttest.Run(t, app, wants("real"), holdfasttest.Seeds(1))
	}
}

func TestOptionsWithoutAnEffectAreLogged(t *testing.T) {
	for want, options := range map[string][]holdfasttest.Option{
		"no seed has run":                 {holdfasttest.Seeds(0)},
		"occasion for the fault link-cut": {holdfasttest.Faults(holdfasttest.LinkCut)},
		"occasion for the fault upgrade":  {holdfasttest.Rate(holdfasttest.Upgraded, 1)},
		"":                                {holdfasttest.AllFaults(), holdfasttest.Faults(holdfasttest.Crash)},
	} {
		r := recorded(t, counting(doCount), countsAndNotes(map[string]int{}), append([]holdfasttest.Option{holdfasttest.Seeds(1)}, options...)...)
		if logs := r.logs.String(); r.failure != "" || !strings.Contains(logs, want) || strings.Contains(logs, "warning") != (want != "") {
			t.Errorf("got %q and the log %q, want %q", r.failure, logs, want)
		}
	}
}

func TestDeferredCodeOfAWorkflowRecoversAndMakesSteps(t *testing.T) {
	saga := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("saga")
	app := holdfast.NewApp("saga", fuseApp(), saga.Handle(holdfast.Plain(func(ctx *holdfast.WorkflowContext) (err error) {
		defer func() {
			if p := recover(); p != nil {
				err = errRefused.Withf("%v", p)
			}
			blow.Send(ctx, "a", 0)
		}()
		if err := errors.Join(ctx.Sleep(time.Hour), ctx.Sleep(time.Hour)); err != nil {
			return err
		}
		panic("after the sleep")
	})))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := saga.Call(w.UntilAnswered(c), "s", holdfast.None); !errors.Is(err, errRefused) || !strings.Contains(err.Error(), "after the sleep") {
				w.Fatalf("got %v, want the recovered panic", err)
			}
		})
		w.Finally("the deferred step has happened once", func(s holdfasttest.State) bool {
			count, _, err := fuses.Inspect(s.ClientContext, "a")
			return err == nil && count == 1
		})
	}, holdfasttest.Rate(holdfasttest.Evict, 1), holdfasttest.Seeds(2))
}
