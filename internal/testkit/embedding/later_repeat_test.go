//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Goal: a caller that gets "later" learns how to call again. Method: a ledger refuses each item within 250 ms of the last
// one. The first attempt of an activity fails after its work, so that a second one repeats the requests.

const refusedWarning = "has repeated a request that was refused for now"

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
		count, err := Reserve.Call(ctx.WithoutCancel(), "main", order, holdfast.IdempotencyKey(fmt.Sprint(order, "/", try)))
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
	}, append(options, holdfast.Retry{First: time.Second, Attempts: 8})...)}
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

func TestActivityThatRepeatsARefusedRequestGetsOneWarning(t *testing.T) {
	submitsInstead := insisting(func(c *holdfast.ClientContext, item string) error {
		if enterOne(c, item) == nil {
			return nil
		}
		return errorOf(Enter.Submit(c, "main", item))
	})

	for name, c := range map[string]struct {
		refusal  error
		enter    func(context.Context, []string) error
		items    string
		exact    bool
		warnings int
	}{
		"it waits":             {later(errTooFast), insisting(enterOne), "abc", false, 1},
		"equal items":          {later(errTooFast), insisting(enterOne), "aaa", false, 1},
		"it submits instead":   {later(errTooFast), submitsInstead, "abc", false, 1},
		"it returns the error": {later(errTooFast), returningTheError, "aab", true, 0},
		"its own keys":         {later(errTooFast), withOwnKeys, "aab", true, 0},
		"a stored refusal":     {errTooFast, insisting(enterOne), "aab", true, 0},
		"it skips":             {later(errTooFast), skipping, "abc", true, 0},
		"it skips equal items": {later(errTooFast), skipping, "aab", true, 0},

		// These are the calls of an activity that waits. The key of the refused request would lose an item here.
		"it skips before an equal item": {later(errTooFast), skipping, "aaa", true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(appOf(entering(c.refusal, c.enter)))

				_, err := job.Call(r.c, "first", c.items)
				if c.exact {
					is(t, err, nil)
					equal(t, r.entered(), c.items)
				}
				time.Sleep(time.Second)
				_, _ = job.Call(r.c, "second", c.items)

				equal(t, strings.Count(r.log.String(), refusedWarning), c.warnings)
				if c.warnings > 0 {
					matches(t, r.log.String(), refusedWarning+".*return the error, or pass an IdempotencyKey.* activity=work kind=ledger ")
				}
			})
		})
	}
}

func TestRepeatedStartAfterAFullBacklogGetsTheWarning(t *testing.T) {
	for name, c := range map[string]struct {
		id       string
		ownKey   bool
		warnings int
	}{"no id": {"", false, 1}, "an id": {"c", false, 1}, "its own key": {"", true, 0}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				narrow := holdfast.NewQueue("narrow")
				start := insisting(func(activity *holdfast.ClientContext, item string) error {
					var options []holdfast.SendOption
					if c.ownKey {
						options = append(options, holdfast.IdempotencyKey(holdfast.AttemptFrom(activity).ID+"-0"))
					}
					return errorOf(child.Submit(activity, c.id, item, options...))
				})
				r.start(appOf(entering(nil, start), child.Handle(func(ctx flow, _ string) (string, error) { return "", ctx.Sleep(3 * time.Minute) }),
					narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
					child.InQueue(narrow, func(string) holdfast.Ticket { return holdfast.Ticket{} })))
				must(child.Submit(r.c, "running", ""))
				must(child.Submit(r.c, "waiting", ""))

				_, _ = job.Call(r.c, "j", "a")

				equal(t, strings.Count(r.log.String(), refusedWarning), c.warnings)
			})
		})
	}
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

func TestWorkerLearnsTheDelayAndWarnsOfARepeat(t *testing.T) {
	app := new(quota).app(spender.Handle(func(ctx flow, in string) (string, error) { return work.Call(ctx, in) }),
		work.Handle(func(ctx context.Context, key string) (string, error) {
			_, err := spend.Call(holdfast.ClientFrom(ctx), key, "")
			return delayOf(err).String(), errorOf(spend.Call(holdfast.ClientFrom(ctx), key, ""))
		}, holdfast.Pool("p")))
	r := newRig(t).start(app, onLoopback)
	defer r.startWorker(app)()

	equal(t, codeOf(spender.Call(r.c, "", "declared")), "0s")
	lacks(t, r.log.String(), refusedWarning)

	equal(t, codeOf(spender.Call(r.c, "", "later")), "7s")
	equal(t, strings.Count(r.log.String(), refusedWarning), 1)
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
		is(t, order.Restart(r.c, "o"), nil)

		equal(t, must(order.Result(r.c, "o")), 2)
		is(t, errorOf(Reserve.Call(r.c, "main", "order-1", holdfast.IdempotencyKey("order-1/1"))), errTooFast)
		equal(t, must(Reserve.Call(r.c, "main", "last")), 3)
	})
}
