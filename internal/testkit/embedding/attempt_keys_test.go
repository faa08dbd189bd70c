//go:build integration

package embedding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the request of an activity takes effect once, with any client. Method: an entity counts its debits, and the activity fails after them.

var errPartnerDown = errors.New("the partner is down")

var showsDebits = debits.Handle(func(ctx *holdfast.ReadContext[int], _ string) (int, error) { return ctx.State, nil })

var countsDebits = holdfast.Parts{
	debit.Handle(func(ctx *holdfast.UpdateContext[int], _ string) (int, error) {
		ctx.State++
		return ctx.State, nil
	}),
	showsDebits,
}

func doing(code func(context.Context) error, options ...holdfast.ActivityOption) holdfast.Part {
	return holdfast.Parts{callsWork, work.Handle(func(ctx context.Context, _ string) (string, error) { return "", code(ctx) }, options...)}
}

// crash cuts the power of the server, and starts it again.
func (r *rig) crash(app *holdfast.App, stop func() error, options ...server.Option) {
	r.store.Crash()
	synctest.Wait()
	r.t.Log("the crashed server:", stop())
	r.start(app, options...)
}

// dial returns a client that reaches a handler over HTTP, without a socket.
func dial(t *testing.T, address string, handler http.Handler) *holdfast.Client {
	port := new(livetest.Port)
	port.Open(handler)
	t.Cleanup(port.Close)
	return holdfast.Dial(address, client.WithHTTPClient(port.Client()))
}

func TestOwnClientDebitsOnceThroughACrash(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		payments := newRig(t).start(holdfast.NewApp("payments", countsDebits))
		dialled := dial(t, "localhost", payments.Handler())
		app := appOf(doing(func(ctx context.Context) error {
			_, err := debit.Call(dialled.With(ctx), "w", "")
			time.Sleep(time.Minute)
			return err
		}))
		stop := livetest.Serve(t, r.prepare(app, impatiently).Server)
		must(job.Submit(r.c, "j", ""))
		time.Sleep(time.Second)

		r.crash(app, stop)

		must(job.Result(r.c, "j"))
		equal(t, must(debits.Call(payments.c, "w", "")), 1)
	})
}

func TestRetryOfAnActivityBeginsNoSecondRunWithItsOwnClient(t *testing.T) {
	restart := func(c *holdfast.ClientContext) error {
		return child.RestartWith(c, "old", holdfast.RestartOptions{Force: true})
	}
	for name, c := range map[string]struct {
		request func(*holdfast.ClientContext) error
		runs    int32
	}{
		"RunSchedule":       {func(c *holdfast.ClientContext) error { return child.RunSchedule(c, "bill") }, 1},
		"RunScheduleIfIdle": {func(c *holdfast.ClientContext) error { return child.RunScheduleIfIdle(c, "bill") }, 1},
		"Restart":           {restart, 1},
		"a start and a restart of one ID": {func(c *holdfast.ClientContext) error {
			return errors.Join(errorOf(child.Call(c, "old", "", renew)), restart(c))
		}, 2},
		"a wait until the schedule is idle": {func(c *holdfast.ClientContext) error {
			err := child.RunSchedule(c, "bill")
			for errors.Is(child.RunScheduleIfIdle(c, "bill"), holdfast.ErrConflict) {
				time.Sleep(time.Second)
			}
			return err
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				var runs atomic.Int32
				billing := newRig(t).start(holdfast.NewApp("billing", child.Handle(func(ctx flow, _ string) (string, error) {
					_, err := holdfast.Step(ctx, "count", func(context.Context) (int32, error) { return runs.Add(1), nil })
					return "", errors.Join(err, ctx.Sleep(3*time.Second))
				})))
				is(t, child.PutSchedule(billing.c, "bill", holdfast.Plan{When: holdfast.Every(1000 * time.Hour), Overlap: holdfast.SkipOverlap}, ""), nil)
				must(child.Call(billing.c, "old", ""))
				runs.Store(0)
				dialled := dial(t, "localhost", billing.Handler())
				r.start(appOf(doing(func(ctx context.Context) error {
					err := c.request(dialled.With(ctx))
					time.Sleep(time.Minute)
					if holdfast.AttemptFrom(ctx).Number == 1 {
						return errors.Join(err, errPartnerDown)
					}
					return err
				})))

				must(job.Call(r.c, "j", ""))

				equal(t, runs.Load(), c.runs)
			})
		})
	}
}

func TestOwnClientMovesNoKeyOfClientFrom(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(countsDebits, doing(func(ctx context.Context) error {
			if holdfast.AttemptFrom(ctx).Number == 1 {
				return errors.Join(errorOf(debit.Call(holdfast.ClientFrom(ctx), "w", "from")), errPartnerDown)
			}
			return errors.Join(errorOf(debit.Call(r.Client().With(ctx), "w", "own")), errorOf(debit.Call(holdfast.ClientFrom(ctx), "w", "from")))
		})))

		must(job.Call(r.c, "j", ""))

		equal(t, must(debits.Call(r.c, "w", "")), 2)
	})
}

func TestOwnClientStartsAFailedRunAgainInEachAttempt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		mended := time.Now().Add(time.Minute)
		r.start(appOf(doing(func(ctx context.Context) error {
			return errorOf(child.Call(r.Client().With(ctx), "c", "", holdfast.OnConflict(holdfast.RenewIfFailed)))
		}), child.Handle(func(ctx flow, _ string) (string, error) {
			if ctx.Now().Before(mended) {
				return "", errTooFast
			}
			return "", nil
		})))

		is(t, errorOf(job.Call(r.c, "j", "")), nil)
	})
}

func TestRefusalOfOneServerDoesNotStopTheRequestToAnother(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		busy := newRig(t).start(holdfast.NewApp("east", showsDebits,
			debit.Handle(func(*holdfast.UpdateContext[int], string) (int, error) { return 0, later(errTooFast) })))
		free := newRig(t).start(holdfast.NewApp("west", countsDebits))
		east, west := dial(t, "localhost:1", busy.Handler()), dial(t, "localhost:2", free.Handler())
		r.start(appOf(doing(func(ctx context.Context) error {
			is(t, errorOf(debit.Call(east.With(ctx), "w", "")), errTooFast)
			return errorOf(debit.Call(west.With(ctx), "w", ""))
		}, holdfast.Retry{Attempts: 2})))

		is(t, errorOf(job.Call(r.c, "j", "")), nil)
	})
}

func TestCancelledCallHidesNoOtherError(t *testing.T) {
	for name, c := range map[string]struct {
		other error
		want  int32
	}{
		"a transient error": {errPartnerDown, 3},
		"a declared outage": {holdfast.ErrUnavailable, 3},
		"a final error":     {errNoFunds, 1},
		"no other error":    {nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				var attempts atomic.Int32
				r.start(appOf(child.Handle(func(ctx flow, _ string) (string, error) { return "", ctx.Sleep(time.Hour) }), doing(func(ctx context.Context) error {
					attempts.Add(1)
					group, cancel := context.WithCancel(ctx)
					defer time.AfterFunc(time.Second, cancel).Stop()
					_, cancelled := child.Call(holdfast.ClientFrom(group), "c", "")
					is(t, cancelled, holdfast.ErrCancelled)
					return errors.Join(cancelled, c.other)
				}, holdfast.Retry{Attempts: 3})))

				is(t, errorOf(job.Call(r.c, "j", "")), holdfast.ErrCancelled)

				equal(t, attempts.Load(), c.want)
			})
		})
	}
}

func TestLoopThatHasLostAnEqualRequestFails(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(countsDebits, doing(func(ctx context.Context) error {
			for done, _ := holdfast.HeartbeatDetail[int](ctx); done < 5; done++ {
				_, _ = debit.Call(holdfast.ClientFrom(ctx), "w", "")
				_ = holdfast.Heartbeat(ctx, done+1)
				if done == 0 {
					return errPartnerDown
				}
			}
			return nil
		})))

		_, err := job.Call(r.c, "j", "")

		is(t, err, holdfast.ErrUnprocessable)
		matches(t, fmt.Sprint(err), "has lost a request to debit of wallet.*IdempotencyKey")
		equal(t, must(debits.Call(r.c, "w", "")), 1)
	})
}

func TestRepairOfAnActivityWithOneAttemptRepeatsNoRequestOfItsOwnClient(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		payments := newRig(t).start(holdfast.NewApp("payments", countsDebits))
		dialled, upAgain := dial(t, "localhost", payments.Handler()), time.Now().Add(time.Minute)
		r.start(appOf(doing(func(ctx context.Context) error {
			_, err := debit.Call(dialled.With(ctx), "w", "")
			if err == nil && time.Now().Before(upAgain) {
				return errPartnerDown
			}
			return err
		}, holdfast.Retry{Attempts: 1})))
		is(t, errorOf(job.Call(r.c, "j", "")), holdfast.ErrFailed)
		time.Sleep(time.Minute)

		matches(t, r.send("POST /v1/workflows/job/j/restart?from=failed", ""), "^409 .*may have taken effect")
		matches(t, r.send("POST /v1/workflows/job/j/restart?from=failed&force=true", ""), "^202")

		must(job.Result(r.c, "j"))
		equal(t, must(debits.Call(payments.c, "w", "")), 1)
	})
}

func TestRepairNeedsForceAfterAnAcceptedChangeUnderAKeyOfTheAttempt(t *testing.T) {
	type code = func(c *holdfast.ClientContext) error
	debitThen := func(result error, options ...holdfast.CallOption) code {
		return func(c *holdfast.ClientContext) error {
			return cmp.Or(errorOf(debit.Call(c, "w", "", options...)), result)
		}
	}
	refused := func(c *holdfast.ClientContext) error { return errorOf(Enter.Call(c, "closed", "")) }

	for name, c := range map[string]struct {
		run        code
		needsForce bool
		debits     int // after the repair
	}{
		"a refused credit": {func(c *holdfast.ClientContext) error { return cmp.Or(debitThen(nil)(c), refused(c)) }, true, 1},
		"a declared error": {debitThen(errNoFunds), true, 1},
		"a plain error":    {debitThen(errPartnerDown), true, 1},
		"a key with the ID": {func(c *holdfast.ClientContext) error {
			return debitThen(errNoFunds, holdfast.IdempotencyKey("debit/"+holdfast.AttemptFrom(c).ID))(c)
		}, true, 1},
		"an earlier attempt": {func(c *holdfast.ClientContext) error {
			if holdfast.AttemptFrom(c).Number == 1 {
				return debitThen(errPartnerDown)(c)
			}
			return errNoFunds
		}, true, 1},
		"a run that has failed": {func(c *holdfast.ClientContext) error { return errorOf(child.Call(c, "", "")) }, true, 1},

		"another key":    {debitThen(errNoFunds, holdfast.IdempotencyKey("order-7")), false, 1},
		"only a refusal": {refused, false, 0},
		"only a read": {func(c *holdfast.ClientContext) error {
			return cmp.Or[error](errorOf(debits.Call(c, "w", "")), errNoFunds)
		}, false, 0},
	} {
		for _, ownClient := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", own client: ", ownClient), func(t *testing.T) {
				inBubble(t, func(t *testing.T, r *rig) {
					app := appOf(countsDebits,
						Enter.Handle(func(*holdfast.UpdateContext[[]string], string) (int, error) { return 0, errNotTaken }),
						child.Handle(func(ctx flow, _ string) (string, error) {
							return "", cmp.Or[error](errorOf(debit.Call(ctx, "w", "")), errNotTaken)
						}),
						doing(func(ctx context.Context) error {
							if ownClient {
								return c.run(r.Client().With(ctx))
							}
							return c.run(holdfast.ClientFrom(ctx))
						}, twoAttempts))
					stop := livetest.Serve(t, r.prepare(app, impatiently).Server)
					equal(t, errorOf(job.Call(r.c, "j", "")) != nil, true)
					r.crash(app, stop)

					answer := r.send("POST /v1/workflows/job/j/restart?from=failed", "")

					matches(t, answer, map[bool]string{false: "^202", true: "^409 .*may have taken effect"}[c.needsForce])
					equal(t, errorOf(job.Result(r.c, "j")) != nil, true)
					equal(t, must(debits.Call(r.c, "w", "")), c.debits)
				})
			})
		}
	}
}

func TestRepairNeedsForceIfTheOnlyAttemptHasCalledAgainAfterLater(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(Enter.Handle(slowLedger(later(errTooFast))), doing(func(ctx context.Context) error {
			return cmp.Or(insisting(enterOne)(ctx, []string{"a", "b"}), errPartnerDown)
		}, holdfast.Retry{Attempts: 1})))
		is(t, errorOf(job.Call(r.c, "j", "")), holdfast.ErrFailed)
		time.Sleep(time.Minute)

		matches(t, r.send("POST /v1/workflows/job/j/restart?from=failed", ""), "^409 .*may have taken effect")

		equal(t, r.entered(), "ab")
	})
}
