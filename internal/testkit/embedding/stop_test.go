//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a stop serves the work that it waits for, and begins none that it would cut. Method: a single server stops in
// virtual time, and the next one shows what has become of the work.

var (
	appends = touch.Handle(func(ctx *holdfast.UpdateContext[string], in string) (string, error) {
		ctx.State += in
		return ctx.State, nil
	})
	// locksBox locks the box with the name in its input, for an hour.
	locksBox = child.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(time.Hour) }).
			Locks(func(in string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref(in)} })
)

// beginStop begins a stop. The result waits for its end, and returns its whole seconds.
func (r *rig) beginStop() (seconds func() int) {
	began := time.Now()
	took := make(chan time.Duration, 1)
	go func() {
		r.stop()
		took <- time.Since(began)
	}()
	synctest.Wait()
	return func() int { return int(<-took / time.Second) }
}

// sleeps is an activity or a step that takes the time in its input.
func sleeps(ctx context.Context, in string) (string, error) {
	retry.Sleep(ctx, must(time.ParseDuration(in)))
	return in, ctx.Err()
}

func TestStopServesABegunPaymentAndBeginsNoOther(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var wires livetest.Buffer
		check := holdfast.NewActivity[string, string]("check")
		app := appOf(appends, callsWork, check.Handle(sleeps),
			child.Handle(func(ctx flow, in string) (string, error) { return check.Call(ctx, in) }),
			work.Handle(func(ctx context.Context, in string) (string, error) {
				fmt.Fprint(&wires, in)
				time.Sleep(3 * time.Second)
				if _, err := child.Call(holdfast.ClientFrom(ctx), in, "1s"); err != nil {
					return "", err
				}
				return touch.Call(holdfast.ClientFrom(ctx), "books", in)
			}, holdfast.AtMostOnce()))
		r.start(app).submitEach("a")
		seconds := r.beginStop()
		matches(t, r.send("GET /readyz", ""), "^200")
		r.submitEach("b")
		equal(t, seconds(), 4)
		equal(t, wires.String(), "a")
		lacks(t, r.log.String(), "level=WARN")
		r.start(app)
		equal(t, codeOf(job.Result(r.c, "a")), "a")
		equal(t, codeOf(job.Result(r.c, "b")), "ab")
	})
}

func TestPaymentThatWaitsBeyondTheTimeoutIsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := appOf(appends, callsWork, locksBox, work.Handle(func(ctx context.Context, in string) (string, error) {
			return child.Call(holdfast.ClientFrom(ctx), in, in)
		}, holdfast.AtMostOnce()))
		r.start(app).submitEach("a")
		equal(t, r.beginStop()(), 25)
		equal(t, codeOf(job.Result(r.start(app).c, "a")), "outcome_unknown")
	})
}

func TestStopServesThePaymentOfANewEntity(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		pays := func(ctx *holdfast.InitContext) (string, error) { return work.Call(ctx, "paid") }
		app := appOf(appends, child.Handle(func(_ flow, in string) (string, error) { return in, nil }), boxes.Options(holdfast.EntityOptions[string]{OnCreate: pays}),
			work.Handle(func(ctx context.Context, in string) (string, error) {
				time.Sleep(3 * time.Second)
				return child.Call(holdfast.ClientFrom(ctx), "receipt", in)
			}, holdfast.AtMostOnce()))
		must(touch.Submit(r.start(app).c, "a", "!"))
		synctest.Wait()
		equal(t, r.beginStop()(), 3)
		equal(t, codeOf(touch.Call(r.start(app).c, "a", "")), "paid!")
	})
}

func TestStopServesEntitiesAndStartsWhileItWaits(t *testing.T) {
	for _, options := range [][]holdfast.ActivityOption{{failsFast}, {failsFast, holdfast.Local(), holdfast.Timeout(time.Minute)}} {
		inBubble(t, func(t *testing.T, r *rig) {
			var calls livetest.Buffer
			app := appOf(appends, callsWork, work.Handle(func(ctx context.Context, in string) (string, error) {
				fmt.Fprint(&calls, in, ";")
				return sleeps(ctx, in)
			}, options...))
			r.start(app).submitEach("20s")
			seconds := r.beginStop()
			time.Sleep(10 * time.Second)
			matches(t, r.send("GET /readyz", ""), "^503")
			equal(t, codeOf(touch.Call(r.c, "a", "served")), "served")
			equal(t, codeOf(job.Call(r.c, "1s", "1s")), "unavailable")
			equal(t, seconds(), 20)
			equal(t, calls.String(), "20s;")
			equal(t, codeOf(job.Result(r.start(app).c, "1s")), "1s")
			equal(t, calls.String(), "20s;1s;")
		})
	}
}

func TestHoldRefusesOnlyTheCallsBehindALock(t *testing.T) {
	for _, drains := range []bool{false, true} {
		inBubble(t, func(t *testing.T, r *rig) {
			app := appOf(appends, locksBox, callsWork, work.Handle(sleeps))
			must(child.Submit(r.start(app).c, "holder", "locked"))
			r.submitEach("1s")
			waiting := make(chan string, 1)
			go func() { waiting <- codeOf(touch.Call(r.c, "locked", "early;", holdfast.IdempotencyKey("k"))) }()
			must(touch.Submit(r.c, "locked", "submitted;"))
			synctest.Wait()
			seconds := func() int { return r.beginStop()() + 1 } // the drain has taken the second
			if drains {
				is(t, r.Drain(t.Context()), nil)
			} else {
				seconds = r.beginStop()
			}
			equal(t, <-waiting, "unavailable")
			equal(t, codeOf(touch.Call(r.c, "locked", "late;")), "unavailable")
			equal(t, codeOf(touch.Call(r.c, "free", "served")), "served")
			equal(t, seconds(), 1)
			r.start(app)
			equal(t, codeOf(touch.Call(r.c, "locked", "early;", holdfast.IdempotencyKey("k"))), "submitted;early;")
		})
	}
}

func TestStopEndsTheWaitsOfItsAttemptsAndUsesNoRetry(t *testing.T) {
	for name, c := range map[string]struct {
		wait    func(*holdfast.ClientContext) (string, error)
		seconds int
	}{
		"call": {func(c *holdfast.ClientContext) (string, error) { return touch.Call(c, "locked", "done") }, 0},
		"submission": {func(c *holdfast.ClientContext) (string, error) {
			return must(touch.Submit(c, "locked", "done")).Await(c)
		}, 2},
		"watch": {func(c *holdfast.ClientContext) (string, error) {
			for seen, err := range boxes.Watch(c, "watched") {
				if err != nil || seen.State != "" {
					return seen.State, err
				}
			}
			return "", nil
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				waits := func(ctx context.Context, _ string) (string, error) { return c.wait(holdfast.ClientFrom(ctx)) }
				app := appOf(appends, locksBox, callsWork, work.Handle(waits, failsFast))
				must(child.Submit(r.start(app).c, "holder", "locked"))
				synctest.Wait()
				r.submitEach("a")
				equal(t, r.beginStop()(), c.seconds)
				must(touch.Call(r.start(app).c, "watched", "done"))
				equal(t, codeOf(job.Result(r.c, "a")), "done")
			})
		})
	}
}

func TestAttemptRaisesAndAwaitsDuringTheHold(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var calls atomic.Int32
		filled := holdfast.NewEvent("filled", func(key string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref(key)} })
		app := appOf(appends, callsWork, holdfast.On(boxes, filled, func(ctx *holdfast.EventContext[string], _ string) error {
			ctx.State += "raised;"
			return errorOf(sleeps(ctx.Context(), "100ms"))
		}), work.Handle(func(ctx context.Context, in string) (string, error) {
			calls.Add(1)
			time.Sleep(5 * time.Second)
			c := holdfast.ClientFrom(ctx)
			if err := filled.Raise(c, in); err != nil {
				return "", err
			}
			return must(touch.Submit(c, in, "submitted;")).Await(c)
		}))
		r.start(app).submitEach("a")
		equal(t, r.beginStop()(), 5)
		equal(t, codeOf(job.Result(r.start(app).c, "a")), "raised;submitted;")
		equal(t, calls.Load(), 1)
	})
}

func TestRefusedWaitOverHTTPRepeatsNoFailedAttempt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var calls atomic.Int32
		app := appOf(callsWork, work.Handle(func(context.Context, string) (string, error) {
			calls.Add(1)
			time.Sleep(time.Second)
			return "", errors.New("the card is declined")
		}, failsFast))
		r.start(app).submitEach("a")
		seconds := r.beginStop()
		matches(t, r.send("GET /v1/workflows/job/a?wait=1m", ""), "^503")
		equal(t, seconds(), 1)
		equal(t, codeOf(job.Result(r.start(app).c, "a")), "failed")
		equal(t, calls.Load(), 1)
	})
}

// follower is an activity that takes a tenth of a second for each of the items in its input.
type follower struct {
	startsOver bool
	items      atomic.Int32
}

func (f *follower) follow(ctx context.Context, in string) (string, error) {
	var at int
	if !f.startsOver {
		at, _ = holdfast.HeartbeatDetail[int](ctx)
	}
	for at < must(strconv.Atoi(in)) && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
		f.items.Add(1)
		at++
		_ = holdfast.Heartbeat(ctx, at) // the loop sees the end of the context, and reports a success all the same
	}
	return strconv.Itoa(at), nil
}

func TestStopCancelsOnlyALongAttemptThatResumes(t *testing.T) {
	for name, c := range map[string]struct {
		startsOver bool
		option     holdfast.ActivityOption
		age        int // in seconds; ten more are needed
		seconds    int
	}{
		"old":          {false, failsFast, 30, 0},
		"young":        {false, failsFast, 5, 10},
		"starts over":  {true, failsFast, 30, 10},
		"at most once": {false, holdfast.AtMostOnce(), 30, 10},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				f := follower{startsOver: c.startsOver}
				app := appOf(callsWork, work.Handle(f.follow, c.option))
				items := strconv.Itoa(10*c.age + 105)
				r.start(app).submitEach(items)
				time.Sleep(time.Duration(c.age)*time.Second + 350*time.Millisecond)
				equal(t, r.beginStop()(), c.seconds)
				r.start(app)
				time.Sleep(time.Second / 2)
				equal(t, r.beginStop()(), 0) // one that has resumed is long at any age
				equal(t, codeOf(job.Result(r.start(app).c, items)), items)
				equal(t, fmt.Sprint(f.items.Load()), items)
			})
		})
	}
}

// Goal: an activity that goes on after a failed item skips none because of a stop.
func TestHeartbeatAfterACancellationOrARefusalIsNotStored(t *testing.T) {
	for name, age := range map[string]time.Duration{"cancelled": 30500 * time.Millisecond, "refused": 3500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				done := map[int]bool{}
				app := appOf(callsWork, child.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(time.Second) }),
					work.Handle(func(ctx context.Context, _ string) (string, error) {
						for at, _ := holdfast.HeartbeatDetail[int](ctx); at < 40; at++ {
							if name == "cancelled" && retry.Sleep(ctx, time.Second) ||
								name == "refused" && errorOf(child.Call(holdfast.ClientFrom(ctx), strconv.Itoa(at), "")) == nil {
								done[at] = true
							}
							_ = holdfast.Heartbeat(ctx, at+1)
						}
						return "", nil
					}))
				r.start(app).submitEach("a")
				time.Sleep(age)
				equal(t, r.beginStop()(), 0)
				must(job.Result(r.start(app).c, "a"))
				equal(t, len(done), 40)
			})
		})
	}
}

func TestHeartbeatAtTheEndOfTheTimeoutIsStored(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := appOf(callsWork, work.Handle(func(ctx context.Context, _ string) (string, error) {
			if at, ok := holdfast.HeartbeatDetail[string](ctx); ok {
				return at, nil
			}
			<-ctx.Done()
			return "", holdfast.Heartbeat(ctx, "saved")
		}, failsFast, holdfast.Timeout(time.Hour)))
		r.start(app).submitEach("a")
		equal(t, r.beginStop()(), 25)
		equal(t, codeOf(job.Result(r.start(app).c, "a")), "saved")
	})
}

func TestDrainCancelsNoLongAttempt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var f follower
		r.start(appOf(callsWork, work.Handle(f.follow))).submitEach("900")
		time.Sleep(time.Minute)
		is(t, r.Drain(t.Context()), nil)
		equal(t, f.items.Load(), 900)
	})
}

func TestSlowHandlerAnswersDuringAStop(t *testing.T) {
	for backlog := range 3 {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(appOf(touch.Handle(func(ctx *holdfast.UpdateContext[string], in string) (string, error) {
				return sleeps(ctx.Context(), in)
			})))
			for range backlog {
				must(touch.Submit(r.c, "a", "5s"))
			}
			answer := make(chan string, 1)
			go func() { answer <- codeOf(touch.Call(r.c, "a", "8s")) }()
			synctest.Wait()
			equal(t, r.beginStop()(), 8+5*backlog)
			equal(t, <-answer, "8s")
		})
	}
}

func TestQueryThatNeedsATurnOfAHeldRunIsUnavailable(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(work.Handle(sleeps, holdfast.Local()), job.Handle(func(ctx flow, in string) (string, error) {
			peek.Answer(ctx, func(string) (string, error) { return in, nil })
			for range 100 {
				must(work.Call(ctx, "1s"))
			}
			return in, nil
		}))).submitEach("held", "paused")
		time.Sleep(2500 * time.Millisecond)
		matches(t, r.send("POST /v1/workflows/job/paused/pause", ""), "^20")
		is(t, r.Drain(t.Context()), nil)
		r.submitEach("new")
		equal(t, codeOf(peek.Call(r.c, "held", "")), "unavailable")
		equal(t, codeOf(peek.Call(r.c, "new", "")), "unavailable")
		equal(t, codeOf(peek.Call(r.c, "paused", "")), "conflict")
	})
}

func TestQueryDuringAStopMissesNoConfirmedSignal(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(work.Handle(sleeps), job.Handle(func(ctx flow, in string) (string, error) {
			peek.Answer(ctx, func(string) (string, error) { return in, nil })
			return work.Call(ctx, in)
		}))).submitEach("5s")
		seconds := r.beginStop()
		equal(t, codeOf(peek.Call(r.c, "5s", "")), "5s")
		is(t, next.Submit(r.c, "5s", ""), nil)
		equal(t, codeOf(peek.Call(r.c, "5s", "")), "unavailable")
		equal(t, seconds(), 5)
	})
}
