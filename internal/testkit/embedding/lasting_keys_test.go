//go:build integration

package embedding

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a key lasts while an activity or Remote repeats its request. Method: the retries go on for several times the retention.

var (
	depots = holdfast.NewWorkflow[string, string]("depot")
	trace  = holdfast.NewRequest[string, string](depots, "trace")
)

func keepingKeys(retention time.Duration) server.Option {
	return func(c *server.Config) { c.Retention = retention }
}

// inOnePartition gives the rig a store in which any record drops the expired keys of all entities.
func (r *rig) inOnePartition() *rig {
	r.store = memory.New(memory.Config{Identity: host.Identity{Partitions: 1}})
	return r
}

func TestOutageOfDaysDebitsOnceThroughACrash(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		upAgain := time.Now().Add(84 * time.Hour)
		app := appOf(countsDebits, doing(func(ctx context.Context) error {
			_, err := debit.Call(holdfast.ClientFrom(ctx), "w", "")
			if err == nil && time.Now().Before(upAgain) {
				return errPartnerDown
			}
			return err
		}))
		stop := livetest.Serve(t, r.inOnePartition().prepare(app).Server)
		must(job.Submit(r.c, "j", ""))
		time.Sleep(30 * time.Hour)

		r.crash(app, stop)

		must(job.Result(r.c, "j"))
		equal(t, must(debits.Call(r.c, "w", "")), 1)
	})
}

func TestRepeatsOfAnAttemptKeepEachSortOfKey(t *testing.T) {
	const retention = 10 * time.Minute
	var effects atomic.Int32
	counted := func(ctx flow) error {
		return errorOf(holdfast.Step(ctx, "count", func(context.Context) (int32, error) { return effects.Add(1), nil }))
	}
	parts := holdfast.Parts{
		touch.Handle(func(_ *holdfast.UpdateContext[string], in string) (string, error) {
			effects.Add(1)
			if in == "refuse" {
				return "", errNoFunds
			}
			return "", nil
		}),
		child.Handle(func(ctx flow, _ string) (string, error) { return "", counted(ctx) }),
		depots.Handle(func(ctx flow, _ string) (string, error) {
			for {
				asked, err := trace.Receive(ctx).Await(ctx)
				if err != nil {
					return "", err
				}
				asked.Reply(ctx, "", counted(ctx))
			}
		}),
	}

	for name, request := range map[string]func(c *holdfast.ClientContext) error{
		"a call":      func(c *holdfast.ClientContext) error { return errorOf(touch.Call(c, "b", "")) },
		"its own key": func(c *holdfast.ClientContext) error { return errorOf(touch.Call(c, "b", "", attemptKey(c))) },
		"a key of the program": func(c *holdfast.ClientContext) error {
			return errorOf(touch.Call(c, "b", "", holdfast.IdempotencyKey("k")))
		},
		"a refusal":           func(c *holdfast.ClientContext) error { _, _ = touch.Call(c, "b", "refuse"); return nil },
		"a submission":        func(c *holdfast.ClientContext) error { return errorOf(touch.Submit(c, "b", "")) },
		"a start that renews": func(c *holdfast.ClientContext) error { return errorOf(child.Call(c, "c", "", renew)) },
		"a request to a run":  func(c *holdfast.ClientContext) error { return errorOf(trace.CallWith(c, "p", "", depots.OrStart(""))) },
	} {
		for _, isDialled := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", dialled ", isDialled), func(t *testing.T) {
				inBubble(t, func(t *testing.T, r *rig) {
					effects.Store(0)
					upAgain, clientOf := time.Now().Add(4*retention), holdfast.ClientFrom
					r.inOnePartition().start(appOf(parts, doing(func(ctx context.Context) error {
						if err := request(clientOf(ctx)); err != nil || time.Now().After(upAgain) {
							return err
						}
						return errPartnerDown
					})), keepingKeys(retention))
					if isDialled {
						clientOf = dial(t, "localhost", r.Handler()).With
					}

					must(job.Call(r.c, "j", ""))

					equal(t, effects.Load(), 1)
				})
			})
		}
	}
}

func TestKeyOfAnotherCallerExpiresDespiteItsRepeats(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.inOnePartition().start(appOf(countsDebits), keepingKeys(10*time.Minute))
		for range 15 {
			must(debit.Call(r.c, "w", "", holdfast.IdempotencyKey("k")))
			must(debit.Call(r.c, "other", "")) // Only a record drops old keys.
			time.Sleep(time.Minute)
		}

		equal(t, must(debits.Call(r.c, "w", "")), 2)
	})
}

func TestKeyThatActivitiesShareExpiresIfNoneIsRetried(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.inOnePartition().start(appOf(countsDebits, doing(func(ctx context.Context) error {
			return errorOf(debit.Call(holdfast.ClientFrom(ctx), "w", "", holdfast.IdempotencyKey("reminder")))
		})), keepingKeys(10*time.Minute))
		for n := range 15 {
			must(job.Call(r.c, fmt.Sprint(n), ""))
			time.Sleep(time.Minute)
		}

		equal(t, must(debits.Call(r.c, "w", "")), 2)
	})
}

func TestRepeatsOfAWorkerKeepTheirKeys(t *testing.T) {
	const retention = 4 * time.Second
	var first atomic.Pointer[time.Time]
	app := appOf(countsDebits, doing(func(ctx context.Context) error {
		first.CompareAndSwap(nil, new(time.Now()))
		_, err := debit.Call(holdfast.ClientFrom(ctx), "w", "")
		if err == nil && time.Since(*first.Load()) < retention*3/2 {
			return errPartnerDown
		}
		return err
	}, holdfast.Pool("p"), holdfast.Retry{Max: 100 * time.Millisecond}))
	r := newRig(t).inOnePartition().start(app, onLoopback, keepingKeys(retention))
	defer r.startWorker(app)()

	must(job.Call(r.c, "j", ""))

	equal(t, must(debits.Call(r.c, "w", "")), 1)
}

func TestRepeatsOfRemoteKeepTheirKey(t *testing.T) {
	const retention = 10 * time.Minute
	inBubble(t, func(t *testing.T, r *rig) {
		payments := newRig(t).inOnePartition().start(holdfast.NewApp("payments", countsDebits), keepingKeys(retention))
		mended := time.Now().Add(4 * retention)
		proxy := http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			if time.Now().Before(mended) {
				payments.Handler().ServeHTTP(httptest.NewRecorder(), request)
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			payments.Handler().ServeHTTP(w, request)
		})
		r.start(appOf(holdfast.Remote("payments", dial(t, "localhost", proxy), wallets),
			job.Handle(func(ctx flow, _ string) (string, error) { return "", errorOf(debit.Call(ctx, "w", "")) })),
			func(c *server.Config) { c.Logger = slog.New(slog.DiscardHandler) })

		must(job.Submit(r.c, "j", ""))
		for range 45 {
			time.Sleep(time.Minute)
			must(debit.Call(payments.c, "other", "")) // Only a record drops old keys.
		}

		equal(t, must(job.Status(r.c, "j")).Status, "completed")
		equal(t, must(debits.Call(payments.c, "w", "")), 1)
	})
}
