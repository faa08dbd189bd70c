package holdfasttest_test

// Goal: a workflow that passes its unit test can be replayed, and the test notices nothing else of the replay.

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// fetchPage is the input of the steps in these tests.
type fetchPage struct {
	Key   string
	Since time.Time
}

var (
	importJob  = holdfast.NewWorkflow[holdfast.Void, int]("import")
	importPart = holdfast.NewWorkflow[holdfast.Void, int]("import-part")
	importGoOn = holdfast.NewSignal[holdfast.Void](importJob, "go-on")
	fetch      = holdfast.NewActivity[fetchPage, int]("fetch")
	fetchAny   = holdfast.NewActivity[fetchPage, int]("fetch-any", holdfast.Varies("Since"))
)

// importCode is the function of importJob.
type importCode func(*holdfast.WorkflowContext) error

func importApp(code importCode, parts ...holdfast.Part) *holdfast.App {
	one := func(context.Context, fetchPage) (int, error) { return 1, nil }
	return holdfast.NewApp("imports", holdfast.Parts(parts), fetch.Handle(one), fetchAny.Handle(one),
		importJob.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) { return 1, code(ctx) }))
}

// steadyClock returns a clock of the process that never shows a time twice, however coarse the real one is.
func steadyClock() func() time.Time {
	now := time.Now()
	return func() time.Time {
		now = now.Add(time.Second)
		return now
	}
}

func fetchSince(ctx *holdfast.WorkflowContext, since time.Time) error {
	_, err := fetch.Call(ctx, fetchPage{Since: since})
	return err
}

func fetchEach(ctx *holdfast.WorkflowContext, keys ...string) error {
	for _, key := range keys {
		if _, err := fetch.Call(ctx, fetchPage{Key: key}); err != nil {
			return err
		}
	}
	return nil
}

// manyKeys returns a new map, which is too large to have the order of another one by chance.
func manyKeys() map[string]bool {
	keys := map[string]bool{}
	for n := range 64 {
		keys[strconv.Itoa(n)] = true
	}
	return keys
}

func readsClock() importCode {
	clock := steadyClock()
	return func(ctx *holdfast.WorkflowContext) error { return fetchSince(ctx, clock()) }
}

// thenWaits returns code that goes on to wait for a signal.
func thenWaits(code importCode) importCode {
	return func(ctx *holdfast.WorkflowContext) error {
		if err := code(ctx); err != nil {
			return err
		}
		_, err := importGoOn.Receive(ctx).Await(ctx)
		return err
	}
}

// unitTest is a test that may fail without failing the real one.
type unitTest struct {
	testing.TB
	failure, log strings.Builder
	cleanups     []func()
}

func (u *unitTest) Failed() bool     { return u.failure.Len() > 0 }
func (u *unitTest) Cleanup(f func()) { u.cleanups = append(u.cleanups, f) }
func (u *unitTest) Log(args ...any)  { fmt.Fprintln(&u.log, args...) }

func (u *unitTest) Logf(format string, args ...any)   { u.Log(fmt.Sprintf(format, args...)) }
func (u *unitTest) Errorf(format string, args ...any) { fmt.Fprintf(&u.failure, format+"\n", args...) }

func (u *unitTest) Fatal(args ...any) {
	fmt.Fprintln(&u.failure, args...)
	runtime.Goexit()
}

// unitBody is the function of a unit test.
type unitBody func(testing.TB, *holdfasttest.World, *holdfast.ClientContext)

func runUnitTest(t *testing.T, app *holdfast.App, body unitBody, opts ...holdfasttest.Option) *unitTest {
	u := &unitTest{TB: t}
	var running sync.WaitGroup
	running.Go(func() {
		holdfasttest.Once(u, app, func(w *holdfasttest.World, c *holdfast.ClientContext) { body(u, w, c) }, opts...)
	})
	running.Wait()
	for _, cleanup := range slices.Backward(u.cleanups) {
		cleanup()
	}
	return u
}

// passes checks that the unit test has passed.
func (u *unitTest) passes() {
	u.TB.Helper()
	if u.Failed() {
		u.TB.Errorf("the test has failed: %s", &u.failure)
	}
}

// failsWith checks that one replay has failed the unit test, with some texts.
func (u *unitTest) failsWith(texts ...string) {
	u.TB.Helper()
	got := u.failure.String()
	if strings.Count(got, "a restart of the server would park") != 1 {
		u.TB.Errorf("the failure is %q, want one difference", got)
	}
	if strings.Contains(got, "deploy the earlier code") {
		u.TB.Errorf("the failure has advice for an operator: %s", got)
	}
	for _, text := range texts {
		if !strings.Contains(got, text) {
			u.TB.Errorf("the failure lacks %q: %s", text, got)
		}
	}
}

func noError(t testing.TB, err error) {
	if err != nil {
		t.Fatal(err)
	}
}

func callsImport(t testing.TB, _ *holdfasttest.World, c *holdfast.ClientContext) {
	_, err := importJob.Call(c, "1", holdfast.None)
	noError(t, err)
}

func startsImport(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
	_, err := importJob.Submit(c, "1", holdfast.None)
	noError(t, err)
	w.Sleep(c, 10*time.Second)
}

func finishesImport(t testing.TB, _ *holdfasttest.World, c *holdfast.ClientContext) {
	noError(t, importGoOn.Submit(c, "1", holdfast.None))
	_, err := importJob.Result(c, "1")
	noError(t, err)
}

func TestReplayFailsCodeThatNoRestartSurvives(t *testing.T) {
	for name, c := range map[string]struct {
		code func() importCode
		want []string
	}{
		"the clock": {readsClock, []string{"step 1 was recorded as activity fetch", "Since was", "once_replay_test.go"}},
		"the order of a map": {func() importCode {
			return func(ctx *holdfast.WorkflowContext) error {
				return fetchEach(ctx, slices.Collect(maps.Keys(manyKeys()))...)
			}
		}, []string{"was recorded as activity fetch", "Key was"}},
		"a variable of the process": {func() importCode {
			loaded := true
			return func(ctx *holdfast.WorkflowContext) error {
				if !loaded {
					return nil
				}
				err := fetchEach(ctx, "a")
				loaded = false
				return err
			}
		}, []string{"step 1 was recorded as activity fetch, but the code now", "before this step"}},
	} {
		want := append(c.want, "import/1", "The fault is real even if the test passes next time")
		t.Run(name+" in an ended run", func(t *testing.T) {
			runUnitTest(t, importApp(c.code()), callsImport).failsWith(want...)
		})
		t.Run(name+" in an open run", func(t *testing.T) {
			runUnitTest(t, importApp(thenWaits(c.code())), startsImport).failsWith(want...)
		})
	}
}

func TestReplayGivesTheDifferenceOfTheParkedRunWithAdviceForATest(t *testing.T) {
	reasonOf := func(sleep time.Duration, body unitBody) *unitTest {
		executions := 0
		return runUnitTest(t, importApp(func(ctx *holdfast.WorkflowContext) error {
			executions++
			return errors.Join(fetchEach(ctx, strconv.Itoa(executions)), ctx.Sleep(sleep))
		}), body)
	}

	// A run leaves memory for a long sleep, so the server itself replays and parks it.
	var parked string
	reasonOf(time.Hour, func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
		startsImport(t, w, c)
		w.Sleep(c, time.Hour)
		status, err := importJob.Status(c, "1")
		noError(t, err)
		parked = status.Parked
	}).passes()
	difference, _, hasAdvice := strings.Cut(parked, "; deploy the earlier code")
	if !strings.Contains(difference, "step 1") || !hasAdvice {
		t.Fatalf("the run is parked with %q", parked)
	}

	reasonOf(time.Second, callsImport).failsWith(difference + "\nThe code has not changed")
}

func TestReplayPassesRecordedValues(t *testing.T) {
	clock := steadyClock()
	for name, code := range map[string]importCode{
		"Now":   func(ctx *holdfast.WorkflowContext) error { return fetchSince(ctx, ctx.Now()) },
		"NewID": func(ctx *holdfast.WorkflowContext) error { return fetchEach(ctx, ctx.NewID(), ctx.NewID()) },
		"sorted keys": func(ctx *holdfast.WorkflowContext) error {
			return fetchEach(ctx, slices.Sorted(maps.Keys(manyKeys()))...)
		},
		"Step": func(ctx *holdfast.WorkflowContext) error {
			now, err := holdfast.Step(ctx, "clock", func(context.Context) (time.Time, error) { return clock(), nil })
			return errors.Join(err, fetchSince(ctx, now))
		},
		"Varies": func(ctx *holdfast.WorkflowContext) error {
			_, err := fetchAny.Call(ctx, fetchPage{Since: clock()})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			runUnitTest(t, importApp(code), callsImport).passes()
			runUnitTest(t, importApp(thenWaits(code)), startsImport).passes()
		})
	}
}

func TestReplayStopsAtTheLastWait(t *testing.T) {
	clock := steadyClock()
	runUnitTest(t, importApp(func(ctx *holdfast.WorkflowContext) error {
		err := fetchEach(ctx, "a")
		fetch.Send(ctx, fetchPage{Since: clock()})
		return err
	}), callsImport).passes()

	executions := 0
	runUnitTest(t, importApp(func(ctx *holdfast.WorkflowContext) error {
		executions++
		fetch.Send(ctx, fetchPage{Since: clock()})
		return nil
	}), callsImport).passes()
	if executions != 1 {
		t.Errorf("a run of one turn was executed %d times", executions)
	}
}

func TestReplayAndSettingsOfTheTest(t *testing.T) {
	var setting string
	readsSetting := func(ctx *holdfast.WorkflowContext) error { return fetchEach(ctx, setting) }
	changesAfter := func(body unitBody) unitBody {
		return func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
			setting = "test"
			body(t, w, c)
			setting = "default"
		}
	}

	t.Run("a change after the end of the run", func(t *testing.T) {
		runUnitTest(t, importApp(readsSetting), changesAfter(callsImport)).passes()
	})
	t.Run("a change while the run is open", func(t *testing.T) {
		runUnitTest(t, importApp(thenWaits(readsSetting)), changesAfter(startsImport)).failsWith("Key was", "t.Cleanup")
	})
	t.Run("a change in a cleanup", func(t *testing.T) {
		runUnitTest(t, importApp(thenWaits(readsSetting)), func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
			setting = "test"
			t.Cleanup(func() { setting = "default" })
			startsImport(t, w, c)
		}).passes()
	})
}

func TestReplayHasNoEffects(t *testing.T) {
	for name, body := range map[string]unitBody{
		"open": startsImport,
		"ended": func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
			startsImport(t, w, c)
			finishesImport(t, w, c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			calls := map[string]int{}
			app := importApp(thenWaits(func(ctx *holdfast.WorkflowContext) error {
				calls["function"]++
				ctx.Log().Info("importing")
				ctx.UnlessReplaying(func() { calls["unrecorded"]++ })
				_, stepErr := holdfast.Step(ctx, "count", func(context.Context) (int, error) { calls["step"]++; return 0, nil })
				_, localErr := fetch.Call(ctx, fetchPage{Key: "local"}, holdfast.Local())
				_, childErr := importPart.Call(ctx, "", holdfast.None)
				_, farErr := farJob.Call(ctx, "1", 0)
				return errors.Join(stepErr, localErr, childErr, farErr, fetchEach(ctx, "activity"))
			}), importPart.Handle(func(*holdfast.WorkflowContext, holdfast.Void) (int, error) { return 0, nil }),
				holdfast.Remote("far", holdfast.Dial("http://far.invalid"), farJob))
			fakes := holdfasttest.Fakes(
				fetch.Handle(func(_ context.Context, p fetchPage) (int, error) { calls[p.Key]++; return 0, nil }),
				importPart.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) {
					calls["child"]++
					return 0, ctx.Sleep(time.Second)
				}))
			far := holdfast.NewApp("far", farJob.Handle(func(ctx *holdfast.WorkflowContext, _ time.Duration) (string, error) {
				calls["remote"]++
				return "", ctx.Sleep(time.Second)
			}))

			u := runUnitTest(t, app, body, fakes, holdfasttest.Remotes(far))

			u.passes()
			want := map[string]int{"function": 2, "unrecorded": 1, "step": 1, "local": 1, "activity": 1, "child": 1, "remote": 1}
			if !maps.Equal(calls, want) {
				t.Errorf("the calls are %v, want %v", calls, want)
			}
			if log := u.log.String(); strings.Count(log, "importing") != 1 {
				t.Errorf("the log is %q, want the line once", log)
			}
		})
	}
}

func TestReplayHasNoEffectsAfterTheLastStep(t *testing.T) {
	calls := 0
	app := importApp(thenWaits(func(ctx *holdfast.WorkflowContext) error {
		defer ctx.UnlessReplaying(func() { calls++ })
		err := fetchEach(ctx, "a")
		ctx.Log().Info("fetched")
		return err
	}))

	u := runUnitTest(t, app, startsImport)

	u.passes()
	if lines := strings.Count(u.log.String(), "fetched"); calls != 1 || lines != 1 {
		t.Errorf("got %d calls and %d lines, want one of each", calls, lines)
	}
}

func TestReplayReportsAMockThatRefusesAFurtherCall(t *testing.T) {
	for name, refuse := range map[string]func(testing.TB){
		"a panic": func(testing.TB) { panic("unexpected call") },
		"Fatal":   func(t testing.TB) { t.Fatal("unexpected call") },
	} {
		for state, ends := range map[string]bool{"open": false, "ended": true} {
			t.Run(name+", "+state, func(t *testing.T) {
				var test testing.TB
				calls := 0
				app := importApp(thenWaits(func(ctx *holdfast.WorkflowContext) error {
					if calls++; calls > 1 {
						refuse(test)
					}
					return fetchEach(ctx, "a")
				}))

				runUnitTest(t, app, func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
					test = t
					startsImport(t, w, c)
					if ends {
						finishesImport(t, w, c)
					}
				}).failsWith("unexpected call", "import/1")
			})
		}
	}
}

func TestDeferredCallsOfTheReplayPrecedeTheResult(t *testing.T) {
	deferred := 0
	runUnitTest(t, importApp(func(ctx *holdfast.WorkflowContext) error {
		defer func() { deferred++ }()
		return fetchEach(ctx, "a")
	}), func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
		callsImport(t, w, c)
		if deferred != 2 {
			t.Errorf("got %d deferred calls, want that of the run and that of its replay", deferred)
		}
	}).passes()
}

func TestReplaySkipsRunsThatNoServerWouldContinue(t *testing.T) {
	after := func(operation func(*holdfast.ClientContext) error) unitBody {
		return func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
			startsImport(t, w, c)
			noError(t, operation(c))
		}
	}
	terminate := func(c *holdfast.ClientContext) error { return importJob.Terminate(c, "1") }
	erase := func(c *holdfast.ClientContext) error { return errors.Join(terminate(c), importJob.Erase(c, "1")) }

	t.Run("terminated", func(t *testing.T) {
		runUnitTest(t, importApp(thenWaits(readsClock())), after(terminate)).passes()
	})
	t.Run("erased", func(t *testing.T) {
		runUnitTest(t, importApp(thenWaits(readsClock())), after(erase)).passes()
	})
	t.Run("parked", func(t *testing.T) {
		code := readsClock()
		runUnitTest(t, importApp(func(ctx *holdfast.WorkflowContext) error { panic(code(ctx)) }), startsImport).passes()
	})
	t.Run("but not a paused one", func(t *testing.T) {
		pause := func(c *holdfast.ClientContext) error { return importJob.Pause(c, "1") }
		runUnitTest(t, importApp(thenWaits(readsClock())), after(pause)).failsWith("step 1")
	})
}

func TestFailedTestIsNotReplayed(t *testing.T) {
	executions := 0
	u := runUnitTest(t, importApp(thenWaits(func(ctx *holdfast.WorkflowContext) error {
		executions++
		return fetchEach(ctx, strconv.Itoa(executions))
	})), func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
		t.Errorf("wrong total")
		startsImport(t, w, c)
	})
	if got := u.failure.String(); got != "wrong total\n" || executions != 1 {
		t.Errorf("got %d executions and the failure %q", executions, got)
	}
}

func TestFailureOfAReplayPrintsOnlyTheRealSteps(t *testing.T) {
	u := runUnitTest(t, importApp(readsClock()), callsImport)

	u.failsWith()
	want := "the steps of the runs:\nimport/1 has returned: 1\n   1 activity fetch: 1\n\n"
	if got := u.log.String(); got != want {
		t.Errorf("the log is %q, want %q", got, want)
	}
}

func TestFirstDifferenceOutlastsALaterFailure(t *testing.T) {
	runUnitTest(t, importApp(readsClock()), func(t testing.TB, _ *holdfasttest.World, c *holdfast.ClientContext) {
		for _, id := range []string{"1", "2"} {
			_, err := importJob.Call(c, id, holdfast.None)
			noError(t, err)
		}
		t.Fatal("wrong total")
	}).failsWith("import/1", "wrong total")
}

// replayCase is a unit test whose app has a place for some code.
type replayCase struct {
	app  func(importCode) *holdfast.App
	body unitBody
	opts []holdfasttest.Option
}

// checkReplays checks that each case passes with sound code, and fails with the clock.
func checkReplays(t *testing.T, cases map[string]replayCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			sound := func(ctx *holdfast.WorkflowContext) error { return fetchSince(ctx, ctx.Now()) }
			runUnitTest(t, c.app(sound), c.body, c.opts...).passes()
			runUnitTest(t, c.app(readsClock()), c.body, c.opts...).failsWith("Since was")
		})
	}
}

func TestReplayCoversEachEndOfARun(t *testing.T) {
	errRefused := errors.New("refused")
	failsAfter := func(undo importCode) importCode {
		return func(ctx *holdfast.WorkflowContext) error {
			ctx.OnFailure(undo)
			return errors.Join(fetchEach(ctx, "a"), errRefused)
		}
	}
	cancels := func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
		startsImport(t, w, c)
		noError(t, importJob.Cancel(c, "1"))
		if _, err := importJob.Result(c, "1"); !errors.Is(err, holdfast.ErrCancelled) {
			t.Errorf("got %v, want a cancelled run", err)
		}
	}
	none := func(*holdfast.WorkflowContext) error { return nil }
	passes := holdfast.NewLoop[int]("import-passes")

	checkReplays(t, map[string]replayCase{
		"a compensation": {app: func(code importCode) *holdfast.App { return importApp(failsAfter(code)) }, body: startsImport},
		"a cancellation": {app: func(code importCode) *holdfast.App {
			return importApp(thenWaits(func(ctx *holdfast.WorkflowContext) error { ctx.OnFailure(code); return nil }))
		}, body: cancels},
		"a tail call": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) error {
				if err := code(ctx); err != nil {
					return err
				}
				_, err := importPart.Tail(ctx, "1", holdfast.None)
				return err
			}, importPart.Handle(func(*holdfast.WorkflowContext, holdfast.Void) (int, error) { return 0, nil }))
		}, body: callsImport},
		"a dropped pass": {app: func(code importCode) *holdfast.App {
			return importApp(none, passes.Handle(func(ctx *holdfast.WorkflowContext, pass *int) (bool, error) {
				if *pass++; *pass == 2 {
					return false, code(ctx)
				}
				return *pass == 4, fetchEach(ctx, "a")
			}))
		}, body: func(t testing.TB, _ *holdfasttest.World, c *holdfast.ClientContext) {
			_, err := passes.Call(c, "1", 0)
			noError(t, err)
		}},
	})
}

func TestReplayCoversChildrenAndStrands(t *testing.T) {
	checkReplays(t, map[string]replayCase{
		"a child": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) error {
				_, err := importPart.Call(ctx, "", holdfast.None)
				return err
			}, importPart.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) { return 0, code(ctx) }))
		}, body: callsImport},
		"the locks of a parent": {app: func(code importCode) *holdfast.App {
			keys := func(holdfast.Void) []holdfast.Ref { return []holdfast.Ref{tallies.Ref("a")} }
			return holdfast.NewApp("imports", fetch.Handle(func(context.Context, fetchPage) (int, error) { return 1, nil }),
				count.Handle(func(*holdfast.UpdateContext[tally], holdfast.Void) (int, error) { return 0, nil }),
				ask.Handle(func(*holdfast.UpdateContext[tally], holdfast.Void) (holdfast.Void, error) { return holdfast.None, nil }),
				total.Handle(func(*holdfast.ReadContext[tally], holdfast.Void) (int, error) { return 0, nil }),
				importJob.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) {
					return importPart.Call(ctx, "", holdfast.None)
				}).Locks(keys),
				importPart.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) { return 0, code(ctx) }).Locks(keys))
		}, body: callsImport},
		"a child in another application": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) error {
				_, err := farJob.Call(ctx, ctx.NewID(), time.Second)
				return errors.Join(err, code(ctx))
			}, holdfast.Remote("far", holdfast.Dial("http://far.invalid"), farJob))
		}, body: callsImport, opts: []holdfasttest.Option{holdfasttest.Remotes(farApp())}},
		"many strands": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) (err error) {
				var strands []*holdfast.Future[holdfast.Void]
				for range 2000 {
					strands = append(strands, holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) { return holdfast.None, code(ctx) }))
				}
				for _, strand := range strands {
					_, failure := strand.Await(ctx)
					err = errors.Join(err, failure)
				}
				return err
			})
		}, body: callsImport},
	})
}

func TestReplayCoversEachKindOfApp(t *testing.T) {
	encrypting, err := holdfast.EncryptingCodec([]byte("test " + base64.StdEncoding.EncodeToString(make([]byte, 32))))
	noError(t, err)

	checkReplays(t, map[string]replayCase{
		"a later edition": {app: func(code importCode) *holdfast.App {
			return holdfast.NewApp("imports", fetch.Handle(func(context.Context, fetchPage) (int, error) { return 1, nil }),
				importJob.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) { return 1, code(ctx) }).Edition(2))
		}, body: callsImport},
		"a patch": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) error {
				if !ctx.Patch("since") {
					return fetchEach(ctx, "old")
				}
				return code(ctx)
			})
		}, body: callsImport},
		"a carried header": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) error {
				return errors.Join(fetchEach(ctx, holdfast.HeaderFrom(ctx.Context(), "tenant")), code(ctx))
			}, holdfast.Carry("tenant"))
		}, body: func(t testing.TB, _ *holdfasttest.World, c *holdfast.ClientContext) {
			_, err := importJob.Call(c, "1", holdfast.None, holdfast.Header("tenant", "acme"))
			noError(t, err)
		}},
		"encryption": {app: func(code importCode) *holdfast.App { return importApp(thenWaits(code), holdfast.WithCodec(encrypting)) },
			body: startsImport},
	})
}

func TestReplayCoversEachKindOfWorld(t *testing.T) {
	checkReplays(t, map[string]replayCase{
		"another client": {app: func(code importCode) *holdfast.App { return importApp(thenWaits(code)) },
			body: func(t testing.TB, w *holdfasttest.World, _ *holdfast.ClientContext) {
				w.Do(func(c *holdfast.ClientContext) { startsImport(t, w, c) })
			}},
		"a world with checks": {app: func(code importCode) *holdfast.App {
			return importApp(func(ctx *holdfast.WorkflowContext) error { return errors.Join(code(ctx), ctx.Sleep(48*time.Hour)) })
		}, body: func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
			w.Finally("nothing", func(holdfasttest.State) bool { return true })
			startsImport(t, w, c)
		}},
		"a cluster": {app: func(code importCode) *holdfast.App { return importApp(thenWaits(code)) }, body: startsImport,
			opts: []holdfasttest.Option{holdfasttest.Nodes(3)}},
	})
}

func TestReplayCoversOnCreate(t *testing.T) {
	importers := holdfast.NewEntity[int]("importer")
	greet := holdfast.NewUpdate[holdfast.Void, int](importers, "greet")
	clock := steadyClock()
	app := importApp(nil, greet.Handle(func(*holdfast.UpdateContext[int], holdfast.Void) (int, error) { return 0, nil }),
		importers.Options(holdfast.EntityOptions[int]{OnCreate: func(ctx *holdfast.InitContext) (int, error) {
			return fetch.Call(ctx, fetchPage{Since: clock()})
		}}))

	runUnitTest(t, app, func(t testing.TB, _ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := greet.Call(c, "ann", holdfast.None)
		noError(t, err)
	}).failsWith("importer/ann", "Since was")
}

func TestReplayFollowsARestart(t *testing.T) {
	key := "wrong"
	code := func(ctx *holdfast.WorkflowContext) error {
		if err := fetchEach(ctx, "a", key); err != nil || key == "right" {
			return err
		}
		return holdfast.ErrDenied
	}

	runUnitTest(t, importApp(code), func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
		startsImport(t, w, c)
		key = "right"
		noError(t, importJob.RestartWith(c, "1", holdfast.RestartOptions{From: 2, Force: true}))
		_, err := importJob.Result(c, "1")
		noError(t, err)
	}).passes()
}

func TestReplayKeepsAnAcceptedDifference(t *testing.T) {
	key := "old"
	code := func(ctx *holdfast.WorkflowContext) error {
		return errors.Join(fetchEach(ctx, key), ctx.Sleep(time.Hour))
	}

	runUnitTest(t, importApp(code), func(t testing.TB, w *holdfasttest.World, c *holdfast.ClientContext) {
		startsImport(t, w, c)
		key = "new"
		w.Sleep(c, time.Hour)
		noError(t, importJob.Accept(c, "1"))
		_, err := importJob.Result(c, "1")
		noError(t, err)
	}).passes()
}

// longImport is a unit test with some runs, passes and steps. It returns the number of steps that the code has asked for.
func longImport(t testing.TB, runs, passes, steps int) (asked int) {
	loop := holdfast.NewLoop[int]("long-import")
	app := importApp(nil, loop.Handle(func(ctx *holdfast.WorkflowContext, pass *int) (bool, error) {
		for range steps {
			asked++
			if err := fetchEach(ctx, "a"); err != nil {
				return false, err
			}
		}
		*pass++
		return *pass == passes, nil
	}))
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		for n := range runs {
			_, err := loop.Call(c, strconv.Itoa(n), 0)
			noError(t, err)
		}
	})
	return asked
}

func TestReplayExecutesEachStepOnceMore(t *testing.T) {
	for _, size := range [][3]int{{200, 1, 1}, {1, 200, 1}, {1, 1, 200}} {
		if asked := longImport(t, size[0], size[1], size[2]); asked != 400 {
			t.Errorf("with runs, passes and steps of %v, the code has asked for %d steps, want 400", size, asked)
		}
	}
}

func BenchmarkOnce(b *testing.B) {
	for _, size := range [][3]int{{1, 1, 5}, {1000, 1, 1}, {10_000, 1, 1}, {1, 1000, 1}, {1, 10_000, 1}, {1, 1, 1000}, {1, 1, 10_000}} {
		b.Run(fmt.Sprintf("runs=%d,passes=%d,steps=%d", size[0], size[1], size[2]), func(b *testing.B) {
			for b.Loop() {
				longImport(b, size[0], size[1], size[2])
			}
		})
	}
}
