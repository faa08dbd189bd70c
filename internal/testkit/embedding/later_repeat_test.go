//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Goal: an activity that gets "later" enters each item once, also if it calls again. Method: a ledger refuses each item within 250 ms of the last
// one. The first attempt of an activity fails after its work, so that a second one repeats the requests.

var (
	Ledgers = holdfast.NewEntity[[]string]("ledger")
	Enter   = holdfast.NewUpdate[string, int](Ledgers, "enter")
)

func enterAll(ctx context.Context, items []string) (holdfast.Void, error) {
	for place := 0; place < len(items); {
		key := holdfast.IdempotencyKey(fmt.Sprint(holdfast.AttemptFrom(ctx).ID, "/", place))
		_, err := Enter.Call(holdfast.ClientFrom(ctx), "main", items[place], key)
		if err == nil {
			place++
			continue
		}

		refusal, ok := errors.AsType[*client.Error](err)
		if !ok || refusal.RetryAfter == 0 {
			return holdfast.None, err
		}
		select {
		case <-time.After(refusal.RetryAfter):
		case <-ctx.Done():
			return holdfast.None, ctx.Err()
		}
	}
	return holdfast.None, nil
}

var Reserve = holdfast.NewUpdate[string, int](holdfast.NewEntity[[]string]("stock"), "reserve")

func reserveOnce(ctx *holdfast.WorkflowContext, order string) (int, error) {
	for try := 1; ; try++ {
		count, err := Reserve.Call(ctx, "main", order, holdfast.IdempotencyKey(fmt.Sprint(order, "/", try)))
		if !errors.Is(err, ErrTooFast) {
			return count, err
		}
		if err := ctx.Sleep(time.Second); err != nil {
			return 0, err
		}
	}
}

var ErrTooFast = errTooFast

// slowLedger returns a handler that takes four items a second, and returns a refusal for others.
func slowLedger(refusal error) func(*holdfast.UpdateContext[[]string], string) (int, error) {
	var mu sync.Mutex
	var free time.Time
	return func(ctx *holdfast.UpdateContext[[]string], item string) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Now().Before(free) {
			return 0, refusal
		}
		free = ctx.Now().Add(250 * time.Millisecond)
		ctx.State = append(ctx.State, item)
		return len(ctx.State), nil
	}
}

// entering returns an app whose activity gets the letters of its input, and fails in its first attempt.
func entering(refusal error, enter func(context.Context, []string) error, options ...holdfast.ActivityOption) holdfast.Part {
	return holdfast.Parts{callsWork, Enter.Handle(slowLedger(refusal)), work.Handle(func(ctx context.Context, in string) (string, error) {
		err := enter(ctx, strings.Split(in, ""))
		if err == nil && holdfast.AttemptFrom(ctx).Number == 1 {
			err = errors.New("another reason")
		}
		return "", err
	}, append(options, holdfast.Retry{First: time.Second, Attempts: 12})...)}
}

func (r *rig) entered() string {
	items, _, err := Ledgers.Inspect(r.c, "main")
	return strings.Join(must(items, err), "")
}

// insisting returns code that makes each request until it succeeds, up to ten times.
func insisting(request func(c *holdfast.ClientContext, item string) error) func(context.Context, []string) error {
	return func(ctx context.Context, items []string) error {
		for _, item := range items {
			for try := 0; try < 10 && request(holdfast.ClientFrom(ctx), item) != nil; try++ {
				time.Sleep(300 * time.Millisecond)
			}
		}
		return nil
	}
}

func enterOne(c *holdfast.ClientContext, item string) error {
	return errorOf(Enter.Call(c, "main", item))
}

func withOwnKeys(ctx context.Context, items []string) error { return errorOf(enterAll(ctx, items)) }

func returningTheError(ctx context.Context, items []string) error {
	for _, item := range items {
		if err := enterOne(holdfast.ClientFrom(ctx), item); err != nil {
			return err
		}
	}
	return nil
}

func skipping(ctx context.Context, items []string) (err error) {
	for _, item := range items {
		err = errors.Join(err, enterOne(holdfast.ClientFrom(ctx), item))
	}
	return err
}

func TestActivityThatRepeatsARefusedRequestEntersEachItemOnce(t *testing.T) {
	submitsInstead := insisting(func(c *holdfast.ClientContext, item string) error {
		if enterOne(c, item) == nil {
			return nil
		}
		return errorOf(Enter.Submit(c, "main", item))
	})

	withReason := insisting(func(c *holdfast.ClientContext, item string) error { return enterOne(c.WithReason("due"), item) })

	for name, c := range map[string]struct {
		refusal error
		enter   func(context.Context, []string) error
		items   string
	}{
		"it waits":             {later(errTooFast), insisting(enterOne), "abc"},
		"equal items":          {later(errTooFast), insisting(enterOne), "aaa"},
		"it submits instead":   {later(errTooFast), submitsInstead, "abc"},
		"it gives a reason":    {later(errTooFast), withReason, "abc"},
		"it returns the error": {later(errTooFast), returningTheError, "aab"},
		"its own keys":         {later(errTooFast), withOwnKeys, "aab"},
		"a stored refusal":     {errTooFast, insisting(enterOne), "aab"},
		"it skips":             {later(errTooFast), skipping, "abc"},
		"it skips equal items": {later(errTooFast), skipping, "aab"},

		// These are the calls of an activity that waits. The key of the refused request would lose an item here.
		"it skips before an equal item": {later(errTooFast), skipping, "aaa"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(appOf(entering(c.refusal, c.enter)))

				is(t, errorOf(job.Call(r.c, "j", c.items)), nil)

				equal(t, r.entered(), c.items)
			})
		})
	}
}

func TestRepeatOfARefusedRequestFailsTheAttemptWithTheRefusal(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var calls atomic.Int32
		refuses := Enter.Handle(func(*holdfast.UpdateContext[[]string], string) (int, error) {
			calls.Add(1)
			return 0, later(errTooFast)
		})
		r.start(appOf(refuses, doing(func(ctx context.Context) error {
			is(t, enterOne(holdfast.ClientFrom(ctx), "a"), errTooFast)
			is(t, enterOne(holdfast.ClientFrom(ctx), "a"), context.Canceled)
			<-ctx.Done()
			equal(t, holdfast.CancelRequested(ctx), false)
			return nil
		}, holdfast.Retry{Attempts: 3})))

		is(t, errorOf(job.Call(r.c, "j", "")), errTooFast)

		equal(t, calls.Load(), 3)
	})
}

func TestCodeWithOneAttemptMayCallAgain(t *testing.T) {
	enter := func(c *holdfast.ClientContext) error {
		for item := range strings.SplitSeq("ab", "") {
			if enterOne(c, item) != nil {
				time.Sleep(time.Second)
				return enterOne(c, item)
			}
		}
		return errors.New("nothing was refused")
	}
	inActivity := func(ctx context.Context) error { return enter(holdfast.ClientFrom(ctx)) }

	for name, part := range map[string]func(r *rig) holdfast.Part{
		"at most once": func(*rig) holdfast.Part { return doing(inActivity, holdfast.AtMostOnce()) },
		"one attempt":  func(*rig) holdfast.Part { return doing(inActivity, holdfast.Retry{Attempts: 1}) },
		"a step": func(r *rig) holdfast.Part {
			return job.Handle(func(ctx flow, _ string) (string, error) {
				return holdfast.Step(ctx, "enter", func(ctx context.Context) (string, error) { return "", enter(r.Client().With(ctx)) })
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(appOf(Enter.Handle(slowLedger(later(errTooFast))), part(r)))

				is(t, errorOf(job.Call(r.c, "j", "")), nil)

				equal(t, r.entered(), "ab")
			})
		})
	}
}

func TestStartThatIsRepeatedAfterAFullBacklogBeginsOneRun(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var begun atomic.Int32
		narrow := holdfast.NewQueue("narrow")
		start := insisting(func(c *holdfast.ClientContext, item string) error { return errorOf(child.Submit(c, "", item)) })
		r.start(appOf(doing(func(ctx context.Context) error {
			_ = start(ctx, []string{"counted"})
			if holdfast.AttemptFrom(ctx).Number < 10 {
				return errPartnerDown
			}
			return nil
		}), child.Handle(func(ctx flow, in string) (string, error) {
			if in == "" {
				return "", ctx.Sleep(3 * time.Minute)
			}
			return holdfast.Step(ctx, "count", func(context.Context) (string, error) { return fmt.Sprint(begun.Add(1)), nil })
		}), narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
			child.InQueue(narrow, func(string) holdfast.Ticket { return holdfast.Ticket{} })))
		must(child.Submit(r.c, "running", ""))
		must(child.Submit(r.c, "waiting", ""))

		must(job.Call(r.c, "j", ""))
		time.Sleep(time.Hour)

		equal(t, begun.Load(), 1)
	})
}

func TestOwnKeysEnterEachItemOnceThroughARestartOfTheServer(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := func() *holdfast.App { return appOf(entering(later(errTooFast), withOwnKeys)) }
		must(job.Submit(r.start(app(), impatiently).c, "j", "aabc"))
		time.Sleep(8 * time.Second)
		equal(t, r.entered(), "aa")

		r.stop()
		must(job.Result(r.start(app()).c, "j"))

		equal(t, r.entered(), "aabc")
	})
}

func TestWorkerLearnsTheDelayAndRepeatsOnlyInItsNextAttempt(t *testing.T) {
	var delays sync.Map
	app := new(quota).app(spender.Handle(func(ctx flow, in string) (string, error) { return work.Call(ctx, in) }),
		work.Handle(func(ctx context.Context, key string) (string, error) {
			_, err := spend.Call(holdfast.ClientFrom(ctx), key, "")
			delays.LoadOrStore(key, delayOf(err).String())
			count, err := spend.Call(holdfast.ClientFrom(ctx), key, "")
			return fmt.Sprint("attempt ", holdfast.AttemptFrom(ctx).Number, ", count ", count), err
		}, holdfast.Pool("p")))
	r := newRig(t).start(app, onLoopback)
	defer r.startWorker(app)()

	equal(t, codeOf(spender.Call(r.c, "", "declared")), "attempt 1, count 1")
	equal(t, codeOf(spender.Call(r.c, "", "later")), "attempt 2, count 2")

	for key, want := range map[string]any{"declared": "0s", "later": "7s"} {
		got, _ := delays.Load(key)
		equal(t, got, want)
	}
}

func delayOf(err error) time.Duration {
	if failure, ok := errors.AsType[*client.Error](err); ok {
		return failure.RetryAfter
	}
	return -1
}

func TestActivityInheritsNoDelay(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(entering(holdfast.RetryAfter(errTooFast, time.Hour), returningTheError)))
		began := time.Now()

		must(job.Call(r.c, "j", "ab"))

		equal(t, time.Since(began).Round(time.Second), time.Second)
	})
}

func TestNumberedKeysOfAWorkflowReserveOnceThroughARestart(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		order := holdfast.NewWorkflow[string, int]("order")
		r.start(appOf(order.Handle(reserveOnce), Reserve.Handle(slowLedger(later(errTooFast)))))
		must(Reserve.Call(r.c, "main", "other"))
		equal(t, must(order.Call(r.c, "o", "order-1")), 2)

		// The first try was refused. The stock is free now, so only the stored refusal keeps that try from reserving again.
		time.Sleep(time.Hour)
		is(t, order.RestartWith(r.c, "o", holdfast.RestartOptions{Force: true}), nil)

		equal(t, must(order.Result(r.c, "o")), 2)
		is(t, errorOf(Reserve.Call(r.c, "main", "order-1", holdfast.IdempotencyKey("order-1/1"))), errTooFast)
		equal(t, must(Reserve.Call(r.c, "main", "last")), 3)
	})
}
