//go:build integration

package embedding

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// failsFast shows an attempt that counts as failed, and lets an interrupted one run again.
var failsFast = holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrFailed, holdfast.ErrDeadline, holdfast.ErrUnavailable, holdfast.ErrCancelled}}

func TestDrainHoldsRunsAndServesTheRest(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var attempts atomic.Int32
		app := appOf(showsTenant, job.Handle(func(ctx flow, in string) (string, error) {
			peek.Answer(ctx, func(string) (string, error) { return in, nil })
			return work.Call(ctx, in)
		}), work.Handle(func(ctx context.Context, in string) (string, error) {
			attempts.Add(1)
			time.Sleep(10 * time.Second)
			return in, ctx.Err()
		}, holdfast.Concurrency(1), failsFast))
		r.start(app)
		must(job.Call(r.c, "ended", "ended"))
		waits := make(chan error)
		for _, id := range []string{"running", "waiting"} {
			go func() { waits <- errorOf(job.Call(r.c, id, id)) }()
			time.Sleep(time.Second)
		}
		began := time.Now()
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		is(t, r.Drain(short), context.DeadlineExceeded)
		is(t, <-waits, holdfast.ErrUnavailable)
		is(t, <-waits, holdfast.ErrUnavailable)
		is(t, errorOf(job.Call(r.c, "new", "new")), holdfast.ErrUnavailable)
		is(t, errorOf(job.Call(r.c, "renewed", "renewed", renew)), holdfast.ErrUnavailable)
		is(t, errorOf(ask.Call(r.c, "running", "")), holdfast.ErrUnavailable)
		matches(t, r.send("GET /readyz", ""), "^503 .*draining")
		is(t, next.Submit(r.c, "running", ""), nil)
		equal(t, must(job.Result(r.c, "ended")), "ended")
		equal(t, must(peek.Call(r.c, "running", "")), "running")
		must(must(touch.Submit(r.c, "a", "")).Await(r.c))
		is(t, r.Drain(t.Context()), nil)
		equal(t, time.Since(began).Round(time.Second), 8*time.Second)
		time.Sleep(time.Minute)
		r.stop()

		is(t, r.prepare(app).Drain(t.Context()), nil)
		r.run()
		time.Sleep(time.Minute)
		equal(t, attempts.Load(), 2)
		r.stop()

		r.start(app)
		for _, id := range []string{"running", "waiting", "new", "renewed"} {
			equal(t, must(job.Result(r.c, id)), id)
		}
		equal(t, attempts.Load(), 5)
	})
}

func TestDrainAdmitsQueuedRunsAndCreatesEntities(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		runs := holdfast.NewQueue("runs")
		attempts := holdfast.NewQueue("attempts")
		ticket := func(string) holdfast.Ticket { return holdfast.Ticket{} }
		load := holdfast.NewActivity[string, string]("load")
		slow := func(_ context.Context, in string) (string, error) {
			time.Sleep(2 * time.Second)
			return in, nil
		}
		app := appOf(showsTenant, callsWork, load.Handle(slow), work.Handle(slow, failsFast, holdfast.Concurrency(1)),
			boxes.Options(holdfast.EntityOptions[string]{OnCreate: func(ctx *holdfast.InitContext) (string, error) { return load.Call(ctx, "") }}),
			runs.Options(holdfast.QueueOptions{}), job.InQueue(runs, ticket),
			attempts.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}}), work.InQueue(attempts, ticket))
		r.start(app)
		for n := range 4 {
			must(job.Submit(r.c, strconv.Itoa(n), "done"))
		}
		time.Sleep(time.Second)
		is(t, r.Drain(t.Context()), nil)
		must(job.Submit(r.c, "4", "done"))
		must(touch.Call(r.c, "a", ""))
		r.stop()
		r.start(app)
		for n := range 5 {
			equal(t, must(job.Result(r.c, strconv.Itoa(n))), "done")
		}
	})
}

// Goal: the server waits for no code that waits for the server, and its refusal fails no run.
func TestOwnClientEndsAtOnceAndFailsNoRun(t *testing.T) {
	for _, name := range []string{"stop", "stop local", "stop detached", "stop local detached", "drain", "drain local", "drain detached", "drain local detached"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				options := []holdfast.ActivityOption{failsFast}
				if strings.Contains(name, "local") {
					options = append(options, holdfast.Local())
				}
				app := appOf(callsWork, child.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(5 * time.Second) }),
					work.Handle(func(ctx context.Context, in string) (string, error) {
						if strings.Contains(name, "detached") {
							if _, err := child.Call(r.c, "c", in); err != nil {
								return "", errors.New("these words do not quote the refusal")
							}
							return in, nil
						}
						result, _ := child.Call(r.Client().With(ctx), "c", in)
						return result, nil
					}, options...))
				must(job.Submit(r.start(app).c, "1", "done"))
				time.Sleep(time.Second)
				began := time.Now()
				if strings.Contains(name, "drain") {
					is(t, r.Drain(t.Context()), nil)
				}
				r.stop()
				if took := time.Since(began); took > 3*time.Second {
					t.Errorf("the stop took %v", took)
				}
				equal(t, must(job.Result(r.start(app).c, "1")), "done")
			})
		})
	}
}

func TestFailureWithoutARefusalCountsDuringADrain(t *testing.T) {
	for _, options := range [][]holdfast.ActivityOption{{failsFast}, {failsFast, holdfast.Local()}} {
		inBubble(t, func(t *testing.T, r *rig) {
			calls := 0
			app := appOf(callsWork, work.Handle(func(context.Context, string) (string, error) {
				calls++
				time.Sleep(2 * time.Second)
				return "", errors.New("the partner says: the server is shutting down")
			}, options...))
			must(job.Submit(r.start(app).c, "1", ""))
			time.Sleep(time.Second)
			is(t, r.Drain(t.Context()), nil)
			r.stop()
			if _, err := job.Result(r.start(app).c, "1"); err == nil || calls != 1 {
				t.Errorf("got %v after %d calls, want the failure of the first", err, calls)
			}
		})
	}
}

func TestRefusalOfAnotherCallerHoldsNoEntity(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var attempts atomic.Int32
		r.start(appOf(showsTenant, job.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(time.Hour) }),
			boxes.Options(holdfast.EntityOptions[string]{OnCreate: func(ctx *holdfast.InitContext) (string, error) { return work.Call(ctx, "") }}),
			work.Handle(func(context.Context, string) (string, error) {
				time.Sleep(2 * time.Second)
				if attempts.Add(1) == 1 {
					return "", errors.New("the partner is away")
				}
				return "", nil
			})))
		is(t, r.Drain(t.Context()), nil)
		must(touch.Submit(r.c, "a", ""))
		time.Sleep(time.Second)
		is(t, errorOf(job.Call(r.c, "1", "")), holdfast.ErrUnavailable)
		time.Sleep(10 * time.Second)
		equal(t, attempts.Load(), 2)
	})
}
