//go:build integration

package endings

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/node/check"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a mistake that would give a wrong result parks its run, corrected code continues that run, and a journal with the
// mistake replays. Method: each function has both forms of its code, and a crash deploys the other one.

var (
	careless = holdfast.NewWorkflow[int, string]("careless") // its input is the number of its pass
	wakeUp   = holdfast.NewSignal[void](careless, "wake")
	hurry    = holdfast.NewSignal[void](careless, "hurry")
	stageOf  = holdfast.NewQuery[void, string](careless, "stage")
	parcel   = holdfast.NewWorkflow[string, string]("parcel")
	estimate = holdfast.NewActivity[int, int]("estimate") // it returns its input

	bells = holdfast.NewEntity[int]("bell")
	rung  = holdfast.NewEvent("rung", func(void) []holdfast.Ref { return []holdfast.Ref{bells.Ref("a")} })

	sameKey = holdfast.IdempotencyKey("k")
)

// carelessParts returns the workflow with some code, and all that it uses but the parcel.
func carelessParts(run func(flow, int) (string, error)) holdfast.Parts {
	return holdfast.Parts{
		careless.Handle(run),
		holdfast.On(bells, rung, func(*holdfast.EventContext[int], void) error { return nil }),
		estimate.Handle(func(_ context.Context, n int) (int, error) { return n, nil }),
	}
}

var parcelPart = parcel.Handle(func(ctx flow, item string) (string, error) {
	if item == "lost" {
		return "", errRefused
	}
	return item, ctx.Sleep(time.Second)
})

// mistake is code in two forms.
type mistake struct {
	reason string // for which the wrong form is parked
	result string // of the mended form
	run    func(ctx flow, pass int, mended bool) (string, error)
}

// unless returns an option for the wrong form of some code.
func unless[T any](mended bool, option T) []T {
	if mended {
		return nil
	}
	return []T{option}
}

// startParts returns three futures with 1, 20 and 30, which are ready after so many seconds.
func startParts(ctx flow) (parts []holdfast.Awaitable) {
	for _, seconds := range []int{1, 20, 30} {
		parts = append(parts, holdfast.Go(ctx, func(ctx flow) (int, error) { return seconds, ctx.Sleep(time.Duration(seconds) * time.Second) }))
	}
	return parts
}

func sumParts(ctx flow, _ int, mended bool) (string, error) {
	open, sum := startParts(ctx), 0
	for range 3 {
		first, err := holdfast.Select(ctx, open...)
		if err != nil {
			return "", err
		}
		if mended {
			open = slices.DeleteFunc(open, func(part holdfast.Awaitable) bool { return part == first })
		}
		n, _ := first.(*holdfast.Future[int]).Await(ctx)
		sum += n
	}
	return strconv.Itoa(sum), nil
}

// shipEachPass calls a child with a fixed ID in its second pass, as it has in its first.
func shipEachPass(ctx flow, pass int, mended bool) (string, error) {
	item, err := parcel.Call(ctx, "p", "book", unless[holdfast.CallOption](!mended, holdfast.OnConflict(holdfast.Attach))...)
	if err == nil && pass == 0 {
		return careless.Tail(ctx, ctx.ID(), 1)
	}
	return item, err
}

var mistakes = map[string]mistake{
	"old child":       {"child parcel/p has ended in an earlier run or pass", "book", shipEachPass},
	"repeated Select": {"Select has returned the same future again", "51", sumParts},
	"dropped Start": {"before activity estimate can begin", "7", func(ctx flow, _ int, mended bool) (string, error) {
		seven := estimate.Start(ctx, 7)
		if !mended {
			return "nothing", nil
		}
		n, err := seven.Await(ctx)
		return strconv.Itoa(n), err
	}},
	"key of a sent activity": {"activity estimate cannot have an IdempotencyKey", "sent", func(ctx flow, _ int, mended bool) (string, error) {
		estimate.Send(ctx, 0, unless[holdfast.SendOption](mended, sameKey)...)
		return "sent", nil
	}},
	"key of a sent event": {"event rung cannot have an IdempotencyKey", "sent", func(ctx flow, _ int, mended bool) (string, error) {
		rung.Send(ctx, void{}, unless[holdfast.SendOption](mended, sameKey)...)
		return "sent", nil
	}},
	"key of a raised event": {"event rung cannot have an IdempotencyKey", "raised", func(ctx flow, _ int, mended bool) (string, error) {
		return "raised", rung.Raise(ctx, void{}, unless[holdfast.CallOption](mended, sameKey)...)
	}},
	"deadline of a signal": {"signal hurry cannot have a Deadline", "sent", func(ctx flow, _ int, mended bool) (string, error) {
		hurry.Send(ctx, ctx.ID(), void{}, unless[holdfast.SendOption](mended, holdfast.Deadline(ctx.Now().Add(time.Hour)))...)
		return "sent", errorOf(hurry.Receive(ctx).Await(ctx))
	}},
}

// serveCareless starts the run "1" with some code, and lets it get as far as it can.
func (s *site) serveCareless(run func(flow, int) (string, error), parts ...holdfast.Part) {
	s.Helper()
	s.serve(carelessParts(run), parcelPart, holdfast.Parts(parts))
	s.must(errorOf(careless.Submit(s.c, "1", 0)))
	time.Sleep(time.Minute)
}

// wantCareless checks the result of the run "1", or the code of its error.
func (s *site) wantCareless(want string) {
	s.Helper()
	time.Sleep(time.Minute)
	status, err := careless.Status(s.c, "1")
	if s.must(err); status.Status == "running" {
		s.Fatalf("got an open run, parked for %q, want %q", status.Parked, want)
	}

	got, err := careless.Result(s.c, "1")
	if failure, ok := errors.AsType[*holdfast.Error](err); ok {
		got = failure.Code
	}
	if got != want {
		s.Errorf("got %q and %v, want %q", got, err, want)
	}
}

// wantCarelessParked checks that the run "1" is parked, with the source line in a file of these tests.
func (s *site) wantCarelessParked(reason string) {
	s.Helper()
	time.Sleep(time.Minute)
	status, err := careless.Status(s.c, "1")
	s.must(err)
	hasLine := strings.Contains(status.Parked, "mistake_test.go:") || strings.Contains(status.Parked, "old_child_test.go:")
	if !hasLine || !strings.Contains(status.Parked, reason) {
		s.Fatalf("got a run that is %s and parked for %q, want %q with its line", status.Status, status.Parked, reason)
	}
}

func TestMistakeParksItsRunUntilTheCodeIsCorrected(t *testing.T) {
	for name, m := range mistakes {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				var mended atomic.Bool
				s.serveCareless(func(ctx flow, pass int) (string, error) { return m.run(ctx, pass, mended.Load()) })
				s.wantCarelessParked(m.reason)

				s.crash()
				s.wantCarelessParked(m.reason)

				mended.Store(true)
				s.crash()
				s.wantCareless(m.result)
			})
		})
	}
}

// simulate lets the wrong form of some code park its run in worlds with faults, and then resumes it with the mended form.
func (m mistake) simulate(t *testing.T, others holdfast.Part, options ...holdfasttest.Option) {
	var mended atomic.Bool
	app := holdfast.NewApp("shop", others, carelessParts(func(ctx flow, pass int) (string, error) { return m.run(ctx, pass, mended.Load()) }))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		mended.Store(false)
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			_, err := careless.Submit(c, "1", 0)
			status := holdfast.WorkflowStatus{Status: "running"}
			for err == nil && status.Status == "running" && status.Parked == "" {
				w.Sleep(c, time.Minute)
				status, err = careless.Status(c, "1")
			}
			if !strings.Contains(status.Parked, m.reason) {
				w.Fatalf("got %+v and %v, want it parked for %q", status, err, m.reason)
			}

			mended.Store(true)
			_ = careless.Resume(c, "1") // a crash may have resumed it already
			if got, err := careless.Result(c, "1"); got != m.result {
				w.Fatalf("got %q and %v, want %q", got, err, m.result)
			}
		})
	}, append(options, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(4, 40)))...)
}

func TestMistakeParksItsRunInTheSimulator(t *testing.T) {
	for name, m := range mistakes {
		t.Run(name, func(t *testing.T) { m.simulate(t, parcelPart) })
	}
	t.Run("old child in another application", func(t *testing.T) {
		shipping := holdfast.Remote("shipping", holdfast.Dial("localhost"), parcel)
		mistakes["old child"].simulate(t, shipping, holdfasttest.Remotes(holdfast.NewApp("shipping", parcelPart)))
	})
}

// checkSummary returns the text of "workflow check" for the site's own program, which must find no problem.
func (s *site) checkSummary() string {
	s.Helper()
	return s.checkApp(s.app, check.Config{}, 0)
}

// checkApp returns the text of "workflow check" for an app, which must find so many problems.
func (s *site) checkApp(app *holdfast.App, config check.Config, problems int) string {
	s.Helper()
	var port livetest.Port
	port.Open(s.server.Handler())
	defer port.Close()

	p := app.Program().(*service.Program)
	config.Program, config.App = p, p
	c := check.New(config)
	s.must(c.Server(s.Context(), "http://localhost", port.Client()))
	if c.Problems() != problems {
		s.Errorf("got %d problems, want %d: %s", c.Problems(), problems, c.Summary())
	}
	return c.Summary()
}

func TestOpenRunReplaysItsMistakeAndTheCheckWarnsOfIt(t *testing.T) {
	for name, c := range map[string]struct {
		result  string
		accepts bool // the option is in the step's hash
	}{
		"old child": {"book", false}, "repeated Select": {"3", false}, "key of a sent activity": {"sent", false},
		"key of a sent event": {"sent", true}, "key of a raised event": {"raised", true}, "deadline of a signal": {"sent", true},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				// The mended form has the steps that the wrong one has made under an earlier release.
				var wrong atomic.Bool
				s.serveCareless(func(ctx flow, pass int) (string, error) {
					result, err := mistakes[name].run(ctx, pass, !wrong.Load())
					if err != nil {
						return result, err
					}
					return result, errorOf(wakeUp.Receive(ctx).Await(ctx))
				})
				if got := s.checkSummary(); strings.Contains(got, "warning") {
					t.Errorf("got %q, want no warning of the mended code", got)
				}

				wrong.Store(true)
				s.crash()
				if c.accepts {
					s.post("/v1/workflows/careless/1/accept")
				}
				if got := s.checkSummary(); !strings.Contains(got, "warning: careless/1") || !strings.Contains(got, mistakes[name].reason) {
					t.Errorf("got %q, want a warning with %q", got, mistakes[name].reason)
				}
				s.must(wakeUp.Submit(s.c, "1", void{}))
				s.wantCareless(c.result)
				got := s.checkApp(s.app, check.Config{}, 1)
				if !strings.Contains(got, endedProblem) || !strings.Contains(got, mistakes[name].reason) {
					t.Errorf("got %q, want a problem of the ended run with %q", got, mistakes[name].reason)
				}
			})
		})
	}
}

const endedProblem = "careless/1: the run has ended, but a run like it would be parked: workflow careless/1 at "

func TestCheckFailsOnTheMistakeOfAnEndedRunOnlyIfANewRunWouldMakeIt(t *testing.T) {
	right := func(ctx flow, _ int) (string, error) { return "done", errorOf(estimate.Call(ctx, 1)) }
	wrong := func(ctx flow, _ int) (string, error) {
		return "done", errorOf(estimate.Call(ctx, 1, holdfast.Pool("bilders/a")))
	}
	patched := func(before, after func(flow, int) (string, error)) holdfast.Part {
		return careless.Handle(func(ctx flow, pass int) (string, error) {
			if ctx.Patch("pool") {
				return after(ctx, pass)
			}
			return before(ctx, pass)
		})
	}
	patchesLater := func(ctx flow, _ int) (string, error) {
		result := estimate.Start(ctx, 1, holdfast.Pool("bilders/a"))
		ctx.Patch("later")
		return "done", errorOf(result.Await(ctx))
	}

	for name, c := range map[string]struct {
		served, checked holdfast.Part
		isProblem       bool
	}{
		"a change in place":         {careless.Handle(right), careless.Handle(wrong), true},
		"the newest edition":        {careless.Handle(right).Edition(2), careless.Handle(wrong).Edition(2).Earlier(1, right), true},
		"the new branch of a patch": {patched(right, right), patched(right, wrong), true},
		"before a new patch":        {careless.Handle(right), careless.Handle(patchesLater), true},
		"the old branch of a patch": {careless.Handle(right), patched(wrong, right), false},
		"an earlier edition":        {careless.Handle(right), careless.Handle(right).Edition(2).Earlier(1, wrong), false},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				estimates := estimate.Handle(func(_ context.Context, n int) (int, error) { return n, nil })
				s.serve(c.served, estimates)
				s.must(errorOf(careless.Submit(s.c, "1", 0)))
				s.wantCareless("done")
				app := holdfast.NewApp("shop", c.checked, estimates)

				problems, want := 0, "warning: careless/1: the run has ended, but has made a mistake that would park an open run like it"
				if c.isProblem {
					problems, want = 1, endedProblem
				}
				if got := s.checkApp(app, check.Config{}, problems); !strings.Contains(got, want) || !strings.Contains(got, "bilders/a") {
					t.Errorf("got %q, want %q with the pool", got, want)
				}
				if got := s.checkApp(app, check.Config{OpenOnly: true}, 0); strings.Contains(got, "bilders/a") {
					t.Errorf("got %q, want nothing of the ended run", got)
				}
			})
		})
	}
}

func TestRunThatHasDroppedAStartStillAnswersQueries(t *testing.T) {
	inSite(t, func(s *site) {
		var wrong atomic.Bool
		s.serveCareless(func(ctx flow, _ int) (string, error) {
			stageOf.Answer(ctx, func(void) (string, error) { return "done", nil })
			if seven := estimate.Start(ctx, 7); !wrong.Load() {
				seven.Ready(ctx)
			}
			return "", nil
		})

		wrong.Store(true)
		s.crash()
		if got, err := stageOf.Call(s.c, "1", void{}); got != "done" {
			t.Errorf("got %q and %v, want the answer of a replay", got, err)
		}
	})
}

func TestOnlyAnActivityThatNoWaitHasFollowedParksItsRun(t *testing.T) {
	const parked = "parked"
	for name, c := range map[string]struct {
		want string
		run  func(ctx flow) error
	}{
		"in a strand": {parked, func(ctx flow) error {
			return errorOf(holdfast.Go(ctx, func(ctx flow) (void, error) { estimate.Start(ctx, 1); return void{}, nil }).Await(ctx))
		}},
		"in a cleanup": {parked, func(ctx flow) error {
			ctx.Cleanup(func(ctx flow) error { estimate.Start(ctx, 1); return nil })
			return nil
		}},
		"before a Tail": {parked, func(ctx flow) error {
			estimate.Start(ctx, 1)
			return errorOf(parcel.Tail(ctx, "p", "book"))
		}},
		"before a local activity": {parked, func(ctx flow) error {
			estimate.Start(ctx, 1)
			return errorOf(estimate.Call(ctx, 1, holdfast.Local()))
		}},

		"in a stopped scope": {"", func(ctx flow) error {
			scope, stop := ctx.WithCancel()
			defer stop()
			estimate.Start(scope, 1)
			return nil
		}},
		"before a sleep":                {"", func(ctx flow) error { estimate.Start(ctx, 1); return ctx.Sleep(time.Second) }},
		"before a time that has passed": {"", func(ctx flow) error { estimate.Start(ctx, 1); return ctx.Until(ctx.Now()) }},
		"before a signal that has come early": {"", func(ctx flow) error {
			wakeUp.Send(ctx, ctx.ID(), void{})
			_ = ctx.Sleep(time.Second)
			estimate.Start(ctx, 1)
			return errorOf(wakeUp.Receive(ctx).Await(ctx))
		}},
		"the loser of a Select": {"", func(ctx flow) error { return errorOf(holdfast.Select(ctx, estimate.Start(ctx, 1), ctx.Timer(0))) }},
		"before a cleanup that waits": {"", func(ctx flow) error {
			ctx.Cleanup(noting("clean", time.Second))
			estimate.Start(ctx, 1)
			return nil
		}},
		"before a child that the run awaits": {"", func(ctx flow) error {
			estimate.Start(ctx, 1)
			parcel.Start(ctx, "p", "book", holdfast.OnParentClose(holdfast.WaitForChild))
			return nil
		}},
		"before an error": {errRefused.Code, func(ctx flow) error { estimate.Start(ctx, 1); return errRefused }},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serveCareless(func(ctx flow, _ int) (string, error) { return "", c.run(ctx) })
				if c.want == parked {
					s.wantCarelessParked("before activity estimate can begin")
				} else {
					s.wantCareless(c.want)
				}
			})
		})
	}
}

func TestOptionWithoutItsGuaranteeFailsAnUpdateOrAClientsRequest(t *testing.T) {
	soon := holdfast.Deadline(time.Now().Add(time.Hour))
	sends := map[string]func(holdfast.Sender){
		"activity": func(from holdfast.Sender) { note.Send(from, "activity", sameKey) },
		"event":    func(from holdfast.Sender) { rung.Send(from, void{}, sameKey) },
		"signal":   func(from holdfast.Sender) { wakeUp.Send(from, "1", void{}, soon) },
	}
	ring := holdfast.NewUpdate[string, void](holdfast.NewEntity[int]("porter"), "ring")

	inSite(t, func(s *site) {
		s.serveCareless(func(ctx flow, _ int) (string, error) { return "woken", errorOf(wakeUp.Receive(ctx).Await(ctx)) },
			ring.Handle(func(ctx *holdfast.UpdateContext[int], what string) (void, error) {
				note.Send(ctx, "beside")
				sends[what](ctx)
				return void{}, nil
			}))

		for what := range sends {
			if _, err := ring.Call(s.c, "a", what); err == nil || !strings.Contains(err.Error(), "cannot have") {
				t.Errorf("%s: got %v, want a refusal", what, err)
			}
		}
		if err := wakeUp.Submit(s.c, "1", void{}, soon); !errors.Is(err, holdfast.ErrInvalidArgument) {
			t.Errorf("got %v, want an invalid argument", err)
		}
		s.wantEffects("")
		if status, err := careless.Status(s.c, "1"); status.Status != "running" {
			t.Errorf("got %+v and %v, want a run without a signal", status, err)
		}

		// A client's event does have its key.
		s.must(rung.Raise(s.c, void{}, sameKey))
	})
}
